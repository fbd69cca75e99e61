using System.Collections.Concurrent;
using Grid.Node.Pairs;
using Grid.Node.Time;
using Grid.Silo.Membership;
using Grid.Silo.Requests;
using Grid.Silo.Time;
using Grid.Transport;
using Grid.Transport.Connections;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Pairs;

/// <summary>
/// Manages direct connections to other silos, separate from those of Orleans. A call on them costs one write and one read, which is far
/// less than an Orleans call. Without a connection, callers use the silo's service.
/// </summary>
/// <remarks>
/// Thread-safe. Two silos share one duplex connection for each lane, which the one with the lower name opens. While that isn't open, as
/// with a silo that has fewer lanes, the other one uses a connection of its own.
/// Each stream namespace has a separate connection once it is needed.
/// </remarks>
internal sealed class PairConnections(
    SiloConnector connector, SiloMembership membership, Lanes lanes, TimeProvider time, ILogger<PairConnections> logger)
    : SiloLoop, ISiloConnections
{
    private static readonly TimeSpan PollPeriod = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<Route, ConnectionSlot> _kept = new();
    private readonly ConcurrentDictionary<ConnectionContext, string> _received = new();
    private readonly ConcurrentDictionary<Route, RequestConnection> _accepted = new();
    private readonly Lock _polling = new();

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>The connect timeout.</summary>
    internal TimeSpan ConnectTime { get; init; } = ConnectionSlot.DefaultConnectTimeout;

    /// <inheritdoc/>
    public RequestConnection? Find(string silo, int shard = 0)
    {
        Route route = new(silo, lanes.Of(shard));
        return FindAccepted(route) ?? (_kept.TryGetValue(route, out ConnectionSlot? kept) ? kept.Current : null);
    }

    /// <summary>Starts connecting to a silo on every lane.</summary>
    /// <returns>A task that completes after the first attempt, whether or not it succeeds.</returns>
    public Task Want(string silo) =>
        Task.WhenAll(Enumerable.Range(0, lanes.Count).Select(lane => Keep(new Route(silo, lane))?.Attempt ?? Task.CompletedTask));

    /// <summary>
    /// Returns the connection for the streams of a namespace to a silo, and starts connecting if necessary. Mutations would queue behind
    /// snapshots on a shared connection.
    /// </summary>
    /// <returns>Null if the silo is unreachable.</returns>
    public ConnectionSlot? ForStreams(string silo, string streamNamespace)
    {
        // A sync ends with a handoff to the shared connection.
        _ = Want(silo);
        return Keep(new Route(silo, Lane: null, streamNamespace));
    }

    /// <summary>Returns the latest connection for the streams of a namespace to a silo, or null. It opens none.</summary>
    public RequestConnection? FindForStreams(string silo, string streamNamespace) =>
        _kept.TryGetValue(new Route(silo, Lane: null, streamNamespace), out ConnectionSlot? kept) ? kept.Current : null;

    /// <summary>Registers an inbound connection, so that it is closed when its silo is declared dead.</summary>
    /// <returns>A registration to dispose when the connection closes.</returns>
    public IDisposable Note(string silo, ConnectionContext connection)
    {
        _received[connection] = silo;
        if (connector.OpensDuplex(silo))
            _ = Want(silo);
        return new Received(this, connection);
    }

    /// <summary>Sends this silo's requests on a connection that another silo has opened, for as long as it is open.</summary>
    public void AcceptDuplex(string silo, ServedSilo connection) =>
        _accepted[new Route(silo, connection.Lane)] = connection.MakeDuplex(AlignedTime.ForChecks(time), isOpener: false);

    protected override Task RunAsync(CancellationToken stopping) => RunConcurrentlyAsync(stopping, KeepAsync, WatchAsync);

    protected override void Dispose(bool disposing)
    {
        foreach (Route route in _kept.Keys)
            Forget(route);
        base.Dispose(disposing);
    }

    private ConnectionSlot? Keep(Route route)
    {
        if (_kept.TryGetValue(route, out ConnectionSlot? kept))
            return kept;
        if (!IsExpectedToRespond(route.Silo))
            return null;
        lock (_polling)
        {
            // Start the first attempt before publishing the entry.
            if (!_kept.TryGetValue(route, out kept))
            {
                kept = new ConnectionSlot(time) { ConnectTimeout = ConnectTime };
                MaintainConnection(route, kept);
                _kept[route] = kept;
            }
        }

        return kept;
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
            foreach ((Route route, ConnectionSlot kept) in _kept)
                MaintainConnection(route, kept);
        }
    }

    private RequestConnection? FindAccepted(Route route) =>
        _accepted.TryGetValue(route, out RequestConnection? accepted) && accepted.IsOpen ? accepted : null;

    private void MaintainConnection(Route route, ConnectionSlot kept)
    {
        if (FindAccepted(route) is null)
            kept.EnsureConnected(cancellation => connector.ConnectAsync(route.Silo, route.Lane, cancellation));
    }

    private bool IsExpectedToRespond(string silo) =>
        membership.Current is var view && (view.Reachable.Contains(silo) || view.Joining.Contains(silo));

    private void ForgetGone()
    {
        foreach (Route gone in _kept.Keys.Where(route => !IsExpectedToRespond(route.Silo)))
            Forget(gone);
        foreach (KeyValuePair<Route, RequestConnection> closed in _accepted.Where(static accepted => accepted.Value.IsClosed))
            _accepted.TryRemove(closed);
    }

    private void Forget(Route route)
    {
        if (!_kept.TryRemove(route, out ConnectionSlot? kept))
            return;
        lock (_polling)
            kept.Dispose();
    }

    /// <summary>Identifies a connection, which serves either a lane or the streams of a namespace.</summary>
    private readonly record struct Route(string Silo, int? Lane, string? StreamNamespace = null);

    private sealed class Received(PairConnections connections, ConnectionContext connection) : IDisposable
    {
        public void Dispose() => connections._received.TryRemove(connection, out _);
    }
}
