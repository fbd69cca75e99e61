using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Grid.Client.Security;
using Grid.Security.Users;

namespace Grid.Security;

/// <summary>
/// Verifies passwords. Checks run one at a time because each costs about 100 ms of CPU time, and they are rate limited per user and
/// address, so that guessing is ineffective and does not affect other clients. Results are cached under a fast hash with a per-process key,
/// because clients reconnect often, including those with a wrong password.
/// </summary>
/// <remarks>
/// Thread-safe. When too many checks are pending, correct and wrong passwords are both deferred, because any answer would allow another
/// guess.
/// </remarks>
internal sealed class PasswordChecks(TimeProvider time) : IDisposable
{
    /// <summary>The maximum number of wrong passwords answered per <see cref="WrongTime"/> for one user and address.</summary>
    public const int PlacesMax = 4;

    /// <summary>The same limit for all users from one address.</summary>
    public const int PlacesOfAddressMax = 16;

    private const int AddressesMax = 1024;
    private const int WaitingMax = 32;
    private const int RememberedMax = 10_000;

    /// <summary>No user has a longer name.</summary>
    private const int NameLengthMax = 200;

    private const int NetworkBytes = 8;

    /// <summary>The delay before a wrong password is answered.</summary>
    public static readonly TimeSpan WrongTime = TimeSpan.FromSeconds(1);

    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);
    private readonly SemaphoreSlim _one = new(1, 1);
    private readonly Lock _lock = new();
    private readonly Dictionary<IPAddress, Dictionary<string, int>> _places = [];
    private readonly Dictionary<(string Name, string Hash), byte[]> _right = [], _wrong = [];
    private int _waiting;

    /// <summary>Like <see cref="MatchAsync"/>, for a caller that keeps no connection.</summary>
    public async Task<LoginAnswer> CheckAsync(string name, KnownUser? user, string password, EndPoint? from) =>
        (await MatchAsync(name, user, password, from).ConfigureAwait(false)).Answer;

    /// <summary>Verifies a user's password, and returns the hash that it matches.</summary>
    /// <param name="name">The name that the client sent.</param>
    /// <param name="user">The user with that name, or null if there is none. The check takes the same time in both cases.</param>
    /// <param name="password">The password.</param>
    /// <param name="from">The client's endpoint.</param>
    public async Task<(LoginAnswer Answer, string? Hash)> MatchAsync(string name, KnownUser? user, string password, EndPoint? from)
    {
        long began = time.GetTimestamp();
        (IPAddress Network, string User) place = (NetworkOf(from), name);
        byte[] quick = HMACSHA256.HashData(_key, Encoding.UTF8.GetBytes(password));
        IReadOnlyList<string> hashes = user is { Passwords.Count: > 0 } ? user.Passwords : [""];
        string? known = hashes.FirstOrDefault(hash => IsIn(_right, name, hash, quick));
        if (!TryAttempt(place, takesPlace: known is null))
            return (LoginAnswer.Later, null);
        if (known is not null)
            return (LoginAnswer.Welcome, known);
        try
        {
            foreach (string hash in hashes)
            {
                if (await InspectAsync(name, hash, password, quick).ConfigureAwait(false) is not { } isRight)
                    return (LoginAnswer.Later, null);
                if (isRight)
                    return (LoginAnswer.Welcome, hash);
            }

            // On a busy silo, the check may already have used up the delay.
            TimeSpan left = WrongTime - time.GetElapsedTime(began), least = TimeSpan.FromMilliseconds(1);
            await Task.Delay(left > least ? left : least, time).ConfigureAwait(false);
            return (LoginAnswer.Refused, null);
        }
        finally
        {
            Leave(place);
        }
    }

    public void Dispose() => _one.Dispose();

    /// <returns>Null if too many checks are pending.</returns>
    private async Task<bool?> InspectAsync(string name, string hash, string password, byte[] quick)
    {
        if (Interlocked.Increment(ref _waiting) > WaitingMax)
        {
            Interlocked.Decrement(ref _waiting);
            return null;
        }

        await _one.WaitAsync().ConfigureAwait(false);
        try
        {
            // An earlier attempt that did not wait for its answer may have checked the same password.
            if (IsIn(_wrong, name, hash, quick))
                return false;
            bool isRight = await Task.Run(() => PasswordHash.Fits(password, hash.Length > 0 ? hash : PasswordHash.Decoy)).ConfigureAwait(false) && hash.Length > 0;
            Remember(isRight ? _right : _wrong, name, hash, quick);
            return isRight;
        }
        finally
        {
            _one.Release();
            Interlocked.Decrement(ref _waiting);
        }
    }

    private bool IsIn(Dictionary<(string, string), byte[]> examined, string name, string hash, byte[] quick)
    {
        lock (_lock)
            return examined.TryGetValue((name, hash), out byte[]? known) && CryptographicOperations.FixedTimeEquals(known, quick);
    }

    private void Remember(Dictionary<(string, string), byte[]> examined, string name, string hash, byte[] quick)
    {
        if (name.Length > NameLengthMax)
            return;
        lock (_lock)
        {
            if (examined.Count == RememberedMax)
                examined.Clear();
            examined[(name, hash)] = quick;
        }
    }

    private bool TryAttempt((IPAddress Network, string User) place, bool takesPlace)
    {
        lock (_lock)
        {
            Dictionary<string, int> users = _places.GetValueOrDefault(place.Network) ?? [];
            int there = users.GetValueOrDefault(place.User);
            if (there == PlacesMax)
                return false;
            if (!takesPlace)
                return true;
            if (users.Values.Sum() == PlacesOfAddressMax || (users.Count == 0 && _places.Count == AddressesMax))
                return false;
            users[place.User] = there + 1;
            _places[place.Network] = users;
            return true;
        }
    }

    private void Leave((IPAddress Network, string User) place)
    {
        lock (_lock)
        {
            Dictionary<string, int> users = _places[place.Network];
            if (--users[place.User] == 0)
                users.Remove(place.User);
            if (users.Count == 0)
                _places.Remove(place.Network);
        }
    }

    /// <summary>Reduces an IPv6 address to its /64 prefix, because one client can use every address in its network.</summary>
    private static IPAddress NetworkOf(EndPoint? from)
    {
        if (from is not IPEndPoint { Address: { } address })
            return IPAddress.None;
        if (address.IsIPv4MappedToIPv6)
            return address.MapToIPv4();
        if (address.AddressFamily != AddressFamily.InterNetworkV6)
            return address;
        byte[] bytes = address.GetAddressBytes();
        bytes.AsSpan(NetworkBytes).Clear();
        return new IPAddress(bytes);
    }
}
