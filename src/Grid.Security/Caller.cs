using System.Net;
using System.Security.Cryptography;

namespace Grid.Security;

/// <summary>An authenticated client of a gateway.</summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="user">The user name.</param>
/// <param name="client">The key of the client's Orleans ID, which the client chose.</param>
internal sealed class Caller(string user, string client)
{
    /// <summary>Separates a client's ID from the ID of one of its objects. Orleans ignores the rest of the key when it routes.</summary>
    public const char ObjectMark = '+';

    /// <summary>The most client numbers of one caller. A client needs one; the limit keeps a caller from guessing other numbers.</summary>
    public const int MaxNumbers = 256;

    private const int MaxIdLength = 64;

    private readonly Dictionary<ulong, Task<bool>> _numbers = [];

    /// <summary>The user name.</summary>
    public string User => user;

    /// <summary>The key of the client's Orleans ID.</summary>
    public string Client => client;

    /// <summary>
    /// The sender that <see cref="FrameGuard"/> writes into this client's calls to Grid's grains: its ID and a token that the gateway chose.
    /// Permissions follow the token, so a client gains nothing by using another client's ID.
    /// </summary>
    public string Sender { get; } = $"{client}{ObjectMark}{RandomNumberGenerator.GetHexString(32)}";

    /// <summary>The client's address, or null if it is connected to another silo.</summary>
    public EndPoint? Address { get; init; }

    /// <summary>The client numbers that this caller has sent.</summary>
    public ulong[] Numbers
    {
        get
        {
            lock (_numbers)
                return [.. _numbers.Keys];
        }
    }

    /// <summary>
    /// Returns whether a client may use an ID. Orleans' clients use a GUID. Other characters have a meaning: Orleans cuts an ID at
    /// <see cref="ObjectMark"/>, and the IDs of silos and of bundle connections contain a hyphen.
    /// </summary>
    public static bool IsValidId(string id) => id.Length is > 0 and <= MaxIdLength && id.All(char.IsAsciiLetterOrDigit);

    /// <summary>Returns whether this caller may use a client number. Calls <paramref name="claim"/> unless it is granted or pending.</summary>
    public Task<bool> MayUseAsync(ulong number, Func<Caller, ulong, Task<bool>> claim)
    {
        lock (_numbers)
        {
            if (_numbers.TryGetValue(number, out Task<bool>? known) && known is { IsCompleted: false } or { IsCompletedSuccessfully: true, Result: true })
                return known!;
            return known is null && _numbers.Count == MaxNumbers ? Task.FromResult(false) : _numbers[number] = Begin(number, claim);
        }
    }

    /// <summary>Runs outside the lock, because a claim reads the numbers of other callers.</summary>
    private Task<bool> Begin(ulong number, Func<Caller, ulong, Task<bool>> claim) => Task.Run(() => claim(this, number));
}
