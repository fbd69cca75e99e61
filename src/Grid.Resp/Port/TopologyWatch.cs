using Grid.Commands.Transactions;
using Grid.Node.Time;
using Grid.Resp.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Sessions;

namespace Grid.Resp.Port;

/// <summary>
/// Keeps the port's view of the silos current. It notifies Sentinel clients of a new primary, and exchanges the values of CONFIG SET
/// whenever the silos have changed, so that a new silo or one that was cut off catches up.
/// </summary>
internal sealed class TopologyWatch(RespServer server, IRespDiscovery cluster, TimeProvider time)
{
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(250);

    /// <summary>The topology with which the last exchange succeeded.</summary>
    private Topology? _exchanged;

    /// <summary>Learns the other silos and their settings. Call this before the port accepts clients.</summary>
    public async Task StartAsync() => await ExchangeAsync(await cluster.DiscoverAsync().ConfigureAwait(false)).ConfigureAwait(false);

    public async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        using CancellationTokenRegistration stop = stopping.Register(timer.Dispose);
        (RespNode primary, Task exchanging) = (cluster.Topology.Primary, Task.CompletedTask);
        ReconfigureNotices notices = new(server);
        while (await timer.WaitForNextTickAsync(CancellationToken.None).ConfigureAwait(false))
        {
            Topology topology = cluster.Refresh();
            if (topology.Primary.Silo != primary.Silo)
                SentinelCommands.AnnounceSwitch(server, primary, topology.Primary);
            primary = topology.Primary;
            notices.Update(topology);
            if (exchanging.IsCompleted && topology != _exchanged)
                exchanging = ExchangeAsync(topology);
        }
    }

    private async Task ExchangeAsync(Topology topology)
    {
        try
        {
            await ConfigCommands.ExchangeAsync(server).ConfigureAwait(false);
            _exchanged = topology;
        }
        catch (CommandException)
        {
            // A silo didn't respond. The next tick tries again.
        }
    }
}
