using System.Collections.Concurrent;
using Grid.Silo.Membership;
using Grid.Silo.Requests;
using Grid.Silo.Time;
using Grid.Transport.Connections;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Pairs;

/// <summary>
/// Manages direct connections to other silos, separate from those of Orleans. A call on them costs one write and one read, which is far
/// less than an Orleans call. Without a connection, callers use the silo's service.
/// </summary>
/// <remarks>Thread-safe. Keeps one outbound connection to each live silo that accepts them, and tracks the inbound connections.</remarks>
internal sealed class PairConnections(
    SiloConnector connector, SiloMembership membership, TimeProvider time, ILogger<PairConnections> logger) : SiloLoop, ISiloConnections
{
    private static readonly TimeSpan PollPeriod = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<string, ConnectionSlot> _kept = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<ConnectionContext, string> _received = new();
    private readonly Lock _polling = new();

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>The connect timeout.</summary>
    internal TimeSpan ConnectTime { get; init; } = ConnectionSlot.DefaultConnectTimeout;

    /// <inheritdoc/>
    public RequestConnection? Find(string silo) => _kept.TryGetValue(silo, out ConnectionSlot? kept) ? kept.Current : null;

    /// <summary>Starts connecting to a silo that has announced support for direct connections.</summary>
    /// <returns>A task that completes after the first attempt, whether or not it succeeds.</returns>
    public Task Want(string silo)
    {
        if (_kept.TryGetValue(silo, out ConnectionSlot? kept))
            return kept.Attempt;
        if (!membership.Current.Reachable.Contains(silo))
            return Task.CompletedTask;
        lock (_polling)
        {
            // Start the first attempt before publishing the entry.
            if (!_kept.TryGetValue(silo, out kept))
            {
                kept = new ConnectionSlot(time) { ConnectTimeout = ConnectTime };
                MaintainConnection(silo, kept);
                _kept[silo] = kept;
            }
        }

        return kept.Attempt;
    }

    /// <summary>Registers an inbound connection, so that it is closed when its silo is declared dead.</summary>
    /// <returns>A registration to dispose when the connection closes.</returns>
    public IDisposable Note(string silo, ConnectionContext connection)
    {
        _received[connection] = silo;
        return new Received(this, connection);
    }

    protected override Task RunAsync(CancellationToken stopping) => RunConcurrentlyAsync(stopping, KeepAsync, WatchAsync);

    protected override void Dispose(bool disposing)
    {
        foreach (string silo in _kept.Keys)
            Forget(silo);
        base.Dispose(disposing);
    }

    private async Task KeepAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(PollPeriod, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            ForgetGone();
            Poll();
        }
    }

    /// <summary>Immediately aborts the connections of dead silos.</summary>
    private async Task WatchAsync(CancellationToken stopping)
    {
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
        {
            ForgetGone();
            foreach ((ConnectionContext connection, string silo) in _received)
            {
                if (membership.IsDead(silo))
                    connection.Abort(new ConnectionAbortedException($"Silo {silo} is dead."));
            }
        }
    }

    private void Poll()
    {
        lock (_polling)
        {
            foreach ((string silo, ConnectionSlot kept) in _kept)
                MaintainConnection(silo, kept);
        }
    }

    private void MaintainConnection(string silo, ConnectionSlot kept) => kept.EnsureConnected(cancellation => connector.ConnectAsync(silo, cancellation));

    private void ForgetGone()
    {
        foreach (string gone in _kept.Keys.Except(membership.Current.Reachable))
            Forget(gone);
    }

    private void Forget(string silo)
    {
        if (!_kept.TryRemove(silo, out ConnectionSlot? kept))
            return;
        lock (_polling)
            kept.Dispose();
    }

    private sealed class Received(PairConnections connections, ConnectionContext connection) : IDisposable
    {
        public void Dispose() => connections._received.TryRemove(connection, out _);
    }
}
