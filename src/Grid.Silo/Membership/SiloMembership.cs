using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Grid.Replication.Suspension;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Membership;

/// <summary>Combines Orleans' membership and the cluster's suspensions into the view that the replication layer uses.</summary>
/// <remarks>
/// The view omits the silos that are known to run without Grid. Thread-safe. Subscribers to updates continue on the thread pool, except in
/// the single-threaded simulation.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The token source has no timer or wait handle, and callers may still hold its token.")]
internal sealed class SiloMembership(
    IClusterMembershipService membership,
    ILocalSiloDetails local,
    TaskCreationOptions subscribers = TaskCreationOptions.RunContinuationsAsynchronously,
    ExcludedSilos? exclusions = null,
    IOptions<GridOptions>? options = null)
{
    /// <summary>A silo announces itself while it joins, so its row appears within this many versions of the membership table.</summary>
    private const int MaxVersionsWithoutRow = 100;

    private readonly Lock _lock = new();
    private readonly ExcludedSilos _excluded = exclusions ?? new();
    private View _view = new(default, Suspensions.None, [], [], [], []);
    private Suspensions _suspensions = Suspensions.None;

    /// <summary>The silos without data, each with the membership version at which that became known.</summary>
    private ImmutableDictionary<SiloAddress, long> _dataless = options is { Value.HoldsData: false }
        ? ImmutableDictionary<SiloAddress, long>.Empty.Add(local.SiloAddress, long.MaxValue)
        : [];

    private TaskCompletionSource _filtersChanged = new(subscribers);
    private CancellationTokenSource _nextSuspension = new();

    /// <summary>Raised for each silo that becomes suspended, before <see cref="NextSuspension"/> is canceled. Must not block.</summary>
    public event Action<string>? SiloSuspended;

    /// <summary>Raised for each silo whose suspension ends. Must not block.</summary>
    public event Action<string>? SiloResumed;

    /// <summary>The address of this silo, which also identifies its copies.</summary>
    public string Local { get; } = local.SiloAddress.ToParsableString();

    /// <summary>Whether this silo may hold copies; see <see cref="GridOptions.HoldsData"/>.</summary>
    public bool HoldsData => !IsDataless(local.SiloAddress);

    /// <summary>This silo's current view of the cluster. Returns the same instance until the view changes.</summary>
    public View Current
    {
        get
        {
            ClusterMembershipSnapshot snapshot = membership.CurrentSnapshot;
            Suspensions suspensions = Volatile.Read(ref _suspensions);
            ImmutableHashSet<SiloAddress> excluded = _excluded.Silos;
            ImmutableDictionary<SiloAddress, long> dataless = Volatile.Read(ref _dataless);
            View view = Volatile.Read(ref _view);
            bool hasSameFilters = ReferenceEquals(view.Suspensions, suspensions)
                && ReferenceEquals(view.Excluded, excluded)
                && ReferenceEquals(view.Dataless, dataless);
            if (view.Version == snapshot.Version && view.Members.Count > 0 && hasSameFilters)
                return view;
            snapshot = Without(snapshot, excluded);
            view = View.Of(snapshot, suspensions) with { Excluded = excluded, Dataless = dataless };
            if (!dataless.IsEmpty)
                view = view with { Data = View.Of(Without(snapshot, [.. dataless.Keys]), suspensions) };
            Volatile.Write(ref _view, view);
            return view;
        }
    }

    /// <summary>
    /// Canceled when the next silo is suspended. Orleans fails the calls to a silo only when the silo is declared dead, so a caller that
    /// must not wait that long abandons its call on this token and retries.
    /// </summary>
    public CancellationToken NextSuspension => Volatile.Read(ref _nextSuspension).Token;

    /// <summary>
    /// Yields the current membership and then once for every change of <see cref="Current"/>. Periodic heartbeat updates to the table are
    /// skipped.
    /// </summary>
    public IAsyncEnumerable<ClusterMembershipSnapshot> Updates => ChangesAsync();

    /// <summary>Refreshes the view from the membership table.</summary>
    /// <param name="timeout">The timeout for the refresh.</param>
    /// <exception cref="TimeoutException">The refresh timed out.</exception>
    public async Task<View> RefreshAsync(TimeSpan timeout)
    {
        await membership.Refresh(default, CancellationToken.None).AsTask().WaitAsync(timeout);
        return Current;
    }

    /// <summary>Returns whether a silo was declared dead. Returns false for an unknown silo.</summary>
    public bool IsDead(string silo) => membership.CurrentSnapshot.GetSiloStatus(SiloAddress.FromParsableString(silo)) == SiloStatus.Dead;

    /// <summary>Removes a silo that runs without Grid from the view, and forgets those that have left the membership table.</summary>
    public void Exclude(SiloAddress silo)
    {
        lock (_lock)
        {
            _excluded.Silos = _excluded.Silos.Intersect(membership.CurrentSnapshot.Members.Keys).Add(silo);
            Interlocked.Exchange(ref _filtersChanged, new(subscribers)).SetResult();
        }
    }

    /// <summary>Returns whether a silo is known to hold no data. That stays known after its death.</summary>
    public bool IsDataless(SiloAddress silo) => Volatile.Read(ref _dataless).ContainsKey(silo);

    /// <inheritdoc cref="IsDataless(SiloAddress)"/>
    public bool IsDataless(string silo) => IsDataless(SiloAddress.FromParsableString(silo));

    /// <summary>Removes a silo from <see cref="View.Data"/> for good, and forgets those that have left the membership table.</summary>
    public void MarkDataless(string silo)
    {
        if (IsDataless(silo))
            return;
        lock (_lock)
        {
            ClusterMembershipSnapshot snapshot = membership.CurrentSnapshot;
            long version = Math.Max(snapshot.Version.Value, 0);
            IEnumerable<SiloAddress> gone = _dataless
                .Where(known => known.Value < version - MaxVersionsWithoutRow && !snapshot.Members.ContainsKey(known.Key))
                .Select(static known => known.Key);
            Volatile.Write(ref _dataless, _dataless.RemoveRange(gone).SetItem(SiloAddress.FromParsableString(silo), version));
            Interlocked.Exchange(ref _filtersChanged, new(subscribers)).SetResult();
        }
    }

    /// <summary>Adopts a value of the suspensions if it is newer than the known one.</summary>
    /// <param name="next">The value.</param>
    /// <param name="isStored">
    /// Whether it comes from the store. A stored value also replaces a different value of the same version, which can exist after the
    /// store has lost data.
    /// </param>
    public void Learn(Suspensions next, bool isStored)
    {
        CancellationTokenSource? interrupted = null;
        lock (_lock)
        {
            Suspensions known = _suspensions;
            if (next.Version < known.Version || (next.Version == known.Version && (!isStored || next.Silos.SequenceEqual(known.Silos))))
                return;
            foreach (string silo in known.Silos.Except(next.Silos))
                SiloResumed?.Invoke(silo);
            Volatile.Write(ref _suspensions, next);
            foreach (string silo in next.Silos.Except(known.Silos))
            {
                SiloSuspended?.Invoke(silo);
                interrupted ??= _nextSuspension;
            }

            if (interrupted is not null)
                Volatile.Write(ref _nextSuspension, new CancellationTokenSource());
            Interlocked.Exchange(ref _filtersChanged, new(subscribers)).SetResult();
        }

        _ = interrupted?.CancelAsync();
    }

    private static ClusterMembershipSnapshot Without(ClusterMembershipSnapshot snapshot, ImmutableHashSet<SiloAddress> excluded) =>
        excluded.IsEmpty ? snapshot : new(snapshot.Members.RemoveRange(excluded), snapshot.Version);

    private async IAsyncEnumerable<ClusterMembershipSnapshot> ChangesAsync([EnumeratorCancellation] CancellationToken cancellation = default)
    {
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        await using IAsyncEnumerator<ClusterMembershipSnapshot> updates = membership.MembershipUpdates.GetAsyncEnumerator(ending.Token);
        Task filtered = Volatile.Read(ref _filtersChanged).Task;
        Task<bool> moved = updates.MoveNextAsync().AsTask();
        ClusterMembershipSnapshot? last = null;
        try
        {
            while (true)
            {
                if (last is not null && await Task.WhenAny(moved, filtered).ConfigureAwait(false) == filtered)
                {
                    filtered = Volatile.Read(ref _filtersChanged).Task;
                    yield return Without(last, _excluded.Silos);
                    continue;
                }

                if (!await moved.ConfigureAwait(false))
                    yield break;
                if (updates.Current.Version != last?.Version)
                    yield return Without(last = updates.Current, _excluded.Silos);
                moved = updates.MoveNextAsync().AsTask();
            }
        }
        finally
        {
            // An enumerator cannot be disposed while it is moving.
            await ending.CancelAsync().ConfigureAwait(false);
            await ((Task)moved).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>A snapshot of the membership and the suspensions.</summary>
    /// <param name="Version">The version of Orleans' membership. A suspension does not change it.</param>
    /// <param name="Suspensions">The suspensions.</param>
    /// <param name="Members">All known silos, including dead ones.</param>
    /// <param name="Alive">The silos that are active, suspended or shutting down. Their copies still exist.</param>
    /// <param name="Joined">The silos that Orleans considers active, including the suspended ones.</param>
    /// <param name="Active">The silos that accept new work: joined and not suspended.</param>
    internal sealed record View(
        MembershipVersion Version,
        Suspensions Suspensions,
        IReadOnlyList<ClusterMember> Members,
        IReadOnlyList<string> Alive,
        IReadOnlyList<string> Joined,
        IReadOnlyList<string> Active)
    {
        /// <summary>The members of the Orleans cluster that run without Grid. No other list has them.</summary>
        public ImmutableHashSet<SiloAddress> Excluded { get; init; } = [];

        /// <summary>The same view without the silos that hold no data. Placement and the quorums of failure detection use it.</summary>
        internal View Data { get => field ?? this; init; }

        /// <summary>The value from which <see cref="Data"/> was derived.</summary>
        internal ImmutableDictionary<SiloAddress, long> Dataless { get; init; } = [];

        /// <summary>The reason why no shard can be served if only silos without data are running; otherwise null.</summary>
        public string? MissingData => Alive.Count > 0 && Data.Alive.Count == 0
            ? "no silo that holds data is running, and the others have Grid:HoldsData=false; start the silos that hold data"
            : null;

        /// <summary>The joined silos that are suspended.</summary>
        public IReadOnlyList<string> Suspended { get; } = [.. Joined.Except(Active)];

        /// <summary>The silos that are starting, or that failed while they were.</summary>
        public IReadOnlyList<string> Joining { get; } =
            [.. Members.Where(static silo => silo.Status == SiloStatus.Joining).Select(static silo => silo.SiloAddress.ToParsableString())];

        /// <summary>The silos that are alive and not suspended, and are therefore expected to respond.</summary>
        public IReadOnlyList<string> Reachable { get; } = [.. Alive.Except(Joined.Except(Active))];

        public static View Of(ClusterMembershipSnapshot snapshot, Suspensions suspensions)
        {
            string[] joined = Names(snapshot, static status => status is SiloStatus.Active);
            return new View(
                snapshot.Version,
                suspensions,
                [.. snapshot.Members.Values.OrderBy(static member => member.SiloAddress)],
                Names(snapshot, static status => status is SiloStatus.Active or SiloStatus.ShuttingDown or SiloStatus.Stopping),
                joined,
                [.. joined.Except(suspensions.Silos)]);
        }

        private static string[] Names(ClusterMembershipSnapshot snapshot, Func<SiloStatus, bool> filter) =>
        [
            .. snapshot.Members.Values
                .Where(member => filter(member.Status))
                .Select(static member => member.SiloAddress.ToParsableString())
                .Order(StringComparer.Ordinal),
        ];
    }
}
