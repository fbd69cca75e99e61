using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;

namespace Grid.Server.Web.Admin;

/// <summary>The result of checking a token.</summary>
internal enum TokenVerdict
{
    /// <summary>The token is correct.</summary>
    Right,

    /// <summary>The token is incorrect.</summary>
    Wrong,

    /// <summary>The check was throttled.</summary>
    Busy,

    /// <summary>No token is configured, so actions are disabled.</summary>
    Off,
}

/// <summary>
/// Verifies the admin token. Compares hashes in constant time so that timing reveals neither the characters nor the length. Each incorrect
/// token holds one of its source address's few slots for a second. That limits guessing over any number of connections without locking out
/// other addresses.
/// </summary>
/// <remarks>
/// Thread-safe. A throttled address is rejected even with the correct token, because otherwise it could keep guessing. Memory is bounded:
/// when too many addresses hold slots, requests from all other addresses are throttled.
/// </remarks>
internal sealed class AdminToken(string token, TimeProvider time)
{
    /// <summary>The maximum number of incorrect tokens per address per <see cref="WrongTime"/>.</summary>
    public const int PlacesMax = 4;

    /// <summary>The maximum number of addresses that can hold slots at the same time.</summary>
    public const int AddressesMax = 64;

    private const string Scheme = "Bearer ";

    /// <summary>The length of an IPv6 network prefix in bytes. One client typically controls all addresses with the same prefix.</summary>
    private const int NetworkBytes = 8;

    /// <summary>The delay before an incorrect token is rejected.</summary>
    public static readonly TimeSpan WrongTime = TimeSpan.FromSeconds(1);

    private readonly byte[]? _hash = token.Length == 0 ? null : SHA256.HashData(Encoding.UTF8.GetBytes(token));
    private readonly Lock _lock = new();
    private readonly Dictionary<IPAddress, int> _wrong = [];

    /// <summary>Whether a token is configured, which enables actions.</summary>
    public bool IsSet => _hash is not null;

    /// <summary>Checks the <c>Authorization</c> header of a request.</summary>
    /// <param name="authorization">The header value.</param>
    /// <param name="from">The source address.</param>
    /// <param name="cancellation">Suppresses the result if the client has disconnected, but does not shorten the delay.</param>
    public async Task<TokenVerdict> CheckAsync(string? authorization, IPAddress? from, CancellationToken cancellation)
    {
        if (_hash is null)
            return TokenVerdict.Off;
        IPAddress network = NetworkOf(from);
        string given = authorization is not null && authorization.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) ? authorization[Scheme.Length..] : "";
        bool right = CryptographicOperations.FixedTimeEquals(_hash, SHA256.HashData(Encoding.UTF8.GetBytes(given)));
        if (!TryAttempt(network, right))
            return TokenVerdict.Busy;
        if (right)
            return TokenVerdict.Right;
        try
        {
            // The delay is not cancelable; otherwise a client could free its slot by disconnecting.
            await Task.Delay(WrongTime, time, CancellationToken.None);
            cancellation.ThrowIfCancellationRequested();
            return TokenVerdict.Wrong;
        }
        finally
        {
            Leave(network);
        }
    }

    private static IPAddress NetworkOf(IPAddress? from)
    {
        if (from is null)
            return IPAddress.None;
        if (from.IsIPv4MappedToIPv6)
            return from.MapToIPv4();
        if (from.AddressFamily != AddressFamily.InterNetworkV6)
            return from;
        byte[] bytes = from.GetAddressBytes();
        bytes.AsSpan(NetworkBytes).Clear();
        return new IPAddress(bytes);
    }

    /// <summary>Returns whether the network may receive a result. An incorrect token takes a slot.</summary>
    private bool TryAttempt(IPAddress network, bool right)
    {
        lock (_lock)
        {
            int there = _wrong.GetValueOrDefault(network);
            if (there == PlacesMax || (there == 0 && _wrong.Count == AddressesMax))
                return false;
            if (!right)
                _wrong[network] = there + 1;
            return true;
        }
    }

    private void Leave(IPAddress network)
    {
        lock (_lock)
        {
            int left = _wrong[network] - 1;
            if (left == 0)
                _wrong.Remove(network);
            else
                _wrong[network] = left;
        }
    }
}
