using System.Collections.Frozen;
using System.Net;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Requests;

/// <summary>
/// Provides the gateway addresses of the silos, which clients learn. Reads the membership table only for a new silo. Thread-safe.
/// </summary>
internal sealed partial class GatewayDirectory(IMembershipTable table, TimeProvider time, ILogger<GatewayDirectory> logger)
{
    /// <summary>A client asks again for a missing address, so its routes need not wait for a slow table.</summary>
    private static readonly TimeSpan MaxWait = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan ReadInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private volatile FrozenDictionary<string, string> _addresses = FrozenDictionary<string, string>.Empty;
    private Task _reading = Task.CompletedTask;
    private long? _readAt;

    /// <summary>Returns the known addresses by silo. A silo without a gateway has an empty one.</summary>
    public async ValueTask<FrozenDictionary<string, string>> GetAsync(IEnumerable<string> silos)
    {
        if (!silos.All(_addresses.ContainsKey))
            await StartReading().WaitAsync(MaxWait, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return _addresses;
    }

    private Task StartReading()
    {
        lock (_lock)
        {
            if (!_reading.IsCompleted || (_readAt is { } last && time.GetElapsedTime(last) < ReadInterval))
                return _reading;
            _readAt = time.GetTimestamp();
            return _reading = Task.Run(ReadAsync);
        }
    }

    private async Task ReadAsync()
    {
        try
        {
            using CancellationTokenSource deadline = new(ReadTimeout, time);
            MembershipTableData rows = await table.ReadAllAsync(deadline.Token).WaitAsync(deadline.Token).ConfigureAwait(false);
            _addresses = rows.Members.Select(static row => row.Item1).ToFrozenDictionary(
                static silo => silo.SiloAddress.ToParsableString(),
                static silo => silo.ProxyPort > 0 ? $"{new IPEndPoint(silo.SiloAddress.Endpoint.Address, silo.ProxyPort)}" : "");
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            LogReadFailed(failure);
        }
    }

    [LoggerMessage(EventId = 2617, Level = LogLevel.Debug, Message = "Failed to read the gateway addresses of the silos")]
    private partial void LogReadFailed(Exception failure);
}
