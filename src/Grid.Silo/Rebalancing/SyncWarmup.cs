using Grid.Node.FullSync;
using Grid.Node.Pairs;
using Grid.Silo.Membership;
using Grid.Silo.Pairs;
using Grid.Silo.Time;
using Grid.Storage;
using Grid.Transport;
using Grid.Transport.Frames;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Rebalancing;

/// <summary>
/// Runs the code of a full sync once before it is needed, because a first call loads types, compiles methods and creates serializers. The
/// loop does that when this silo has data and sees another silo join, and also opens the connections to that silo.
/// </summary>
internal sealed partial class SyncWarmup(
    SiloMembership membership,
    PairConnections connections,
    PagePool pages,
    SerializerRehearsal serializers,
    CallRehearsal calls,
    BackgroundThreads threads,
    IOptions<GridProcessOptions> process,
    TimeProvider time,
    ILogger<SyncWarmup> logger) : SiloLoop
{
    /// <summary>A sync of less data is too short to need any preparation.</summary>
    public const long MinDataBytes = 32 << 20;

    private Task? _rehearsal;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Runs the code that needs no other silo, once, on a background thread. The task never faults.</summary>
    public Task RehearseLocallyAsync() => _rehearsal ??= RehearseAsync();

    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (!process.Value.PrepareFirstSync)
            return;
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
        {
            IReadOnlyList<string> joining = membership.Current.Joining;
            if (pages.RentedBytes < MinDataBytes || joining.Count == 0)
                continue;

            // A silo that failed while it joined does not respond, and must not delay the preparation for the next one.
            RehearseLocallyAsync().Ignore();
            foreach (string silo in joining)
                PrepareForAsync(silo).Ignore();
        }
    }

    private async Task RehearseAsync()
    {
        try
        {
            await threads.RunAsync(() =>
            {
                SnapshotRehearsal.PoolBuffers();
                serializers.Run();
                return SnapshotRehearsal.RunAsync(pages, time);
            }).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            LogFailed(failure);
        }
    }

    /// <summary>Opens the connections for commands and for snapshots to a joining silo, and makes empty calls.</summary>
    private async Task PrepareForAsync(string silo)
    {
        try
        {
            await Task.WhenAll(connections.Want(silo), connections.ForSnapshots(silo)?.Attempt ?? Task.CompletedTask).ConfigureAwait(false);
            if (connections.Find(silo) is not { } connection)
                return;
            connection.TrySend(FrameKind.Replicate, new PairItems([]), IgnoredReply.Instance);
            await calls.CallServiceAsync(silo).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            LogFailed(failure);
        }
    }

    [LoggerMessage(EventId = 2541, Level = LogLevel.Debug, Message = "Failed to rehearse a full sync; the first one will take longer")]
    private partial void LogFailed(Exception failure);

    private sealed class IgnoredReply : IReplyReceiver
    {
        public static IgnoredReply Instance { get; } = new();

        public void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations)
        {
        }

        public void OnFault(Exception fault, bool wasSent)
        {
        }
    }
}
