using Grid.Client;
using Grid.Client.Commands;
using Grid.Silo.Keyspaces;
using Grid.Silo.Membership;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Conversion;

/// <summary>Runs the conversion that belongs to this silo, and takes over one whose silo is gone.</summary>
internal sealed partial class ConversionLoop(
    ClusterKeyspaces keyspaces,
    IRoutingParticipants cluster,
    IShardCaller shards,
    SiloMembership membership,
    TimeProvider time,
    ILogger<ConversionLoop> logger) : SiloLoop
{
    /// <summary>After this many consecutive runs that lacked memory, the keys move back.</summary>
    private const int MaxOverloads = 3;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);

    private int _overloads;

    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            // While a keyspace is frozen, KeyspaceSharding loads the settings several times per second.
            Task loaded = keyspaces.NextLoad;
            if (keyspaces.State.Routing?.Conversion is { IsActive: true } conversion && IsMine(conversion))
                await ConvertAsync(conversion, stopping);
            else
                await loaded.WaitAsync(stopping);
        }
    }

    private bool IsMine(RuleConversion conversion)
    {
        IReadOnlyList<string> active = membership.Current.Active;
        return active.Contains(conversion.Silo) ? conversion.Silo == membership.Local : active.Contains(membership.Local);
    }

    private async Task ConvertAsync(RuleConversion conversion, CancellationToken stopping)
    {
        ConversionRun run = new(keyspaces, cluster, shards, time);
        try
        {
            await run.RunAsync(conversion, membership.Local, stopping);
            _overloads = 0;
            if (run.MovedKeys > 0)
                LogMoved(run.MovedKeys, conversion.Keyspace);
        }
        catch (Exception failure) when (!stopping.IsCancellationRequested)
        {
            // Each storage provider has its own exceptions.
            LogInterrupted(conversion.Keyspace, failure.Message);
            _overloads = failure is GridOverloadedException ? _overloads + 1 : 0;
            await ReportAsync(run, conversion, failure.Message, isPermanent: failure is GridCommandException || _overloads >= MaxOverloads);
            await Task.Delay(RetryDelay, time, stopping);
        }
    }

    private async Task ReportAsync(ConversionRun run, RuleConversion conversion, string failure, bool isPermanent)
    {
        try
        {
            await run.ReportAsync(failure, isPermanent);
        }
        catch (Exception unreported) when (unreported is not OutOfMemoryException)
        {
            LogInterrupted(conversion.Keyspace, unreported.Message);
        }
    }

    [LoggerMessage(EventId = 2008, Level = LogLevel.Information, Message = "Moved {Keys} keys of keyspace '{Keyspace}' to other shards")]
    private partial void LogMoved(long keys, string keyspace);

    [LoggerMessage(EventId = 2009, Level = LogLevel.Warning,
        Message = "The change of the prefix rules of keyspace '{Keyspace}' was interrupted: {Reason}")]
    private partial void LogInterrupted(string keyspace, string reason);
}
