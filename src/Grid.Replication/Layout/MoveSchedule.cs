namespace Grid.Replication.Layout;

/// <summary>The reason for moving a shard, in order of decreasing urgency.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum MoveReason
{
    /// <summary>No in-sync copy is on a silo that stays, so the data would be lost when the others leave.</summary>
    LastCopyLeaves,

    /// <summary>The shard has copies on draining silos.</summary>
    SiloDrains,

    /// <summary>The move balances the silos according to their weights.</summary>
    Balance,
}

/// <summary>A planned or running move of a shard.</summary>
/// <param name="Reason">The reason for the move.</param>
/// <param name="Target">The desired placement.</param>
/// <param name="SinceMs">The time when the move got its slot.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ShardMove(MoveReason Reason, ShardPlaces Target, long SinceMs);

/// <summary>
/// A pure state machine that decides which shards move now and which wait. Its input is the primaries' status, and its output is their next
/// steps.
/// </summary>
/// <remarks>
/// <para>
/// When silos leave, every shard first gets one copy on a silo that stays, and no other move starts until then. Next, shards are restored
/// to the desired number of copies. Balancing comes last.
/// </para>
/// <para>
/// Each silo takes part in only a few moves at a time, and a move that cannot finish must not block the others. A copy for which there is
/// no silo is not waited for, and a slow move continues but gives up its slots.
/// </para>
/// <para>Planning treats running moves as complete, so that a new plan does not reverse them.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MoveSchedule
{
    /// <summary>The time in milliseconds that an urgent move holds its slot. The silos limit concurrent full syncs themselves.</summary>
    public const long UrgentPlaceMs = 10_000;

    /// <summary>The time in milliseconds that a balancing move holds its slot.</summary>
    public const long PlaceMs = 600_000;

    private readonly Dictionary<int, ShardMove> _moving = [];
    private readonly HandOverTiming _handOvers = new();

    /// <summary>The running moves, by shard number.</summary>
    public IReadOnlyDictionary<int, ShardMove> Moving => _moving;

    /// <summary>The moves that are waiting for a slot. Their targets are planned again on each call.</summary>
    public IReadOnlyList<(ShardPresent Shard, ShardMove Move)> Waiting { get; private set; } = [];

    /// <summary>The number of shards that are not in their desired placement.</summary>
    public int Left => _moving.Count + Waiting.Count;

    /// <summary>
    /// The number of in-sync copies, including the primary's, that suffices while the other silos restart
    /// (<see cref="LayoutSilo.Returns"/>).
    /// </summary>
    public int EnoughCopies { get; set; } = 1;

    /// <summary>Resets the schedule when another silo becomes the leader.</summary>
    public void Clear()
    {
        _moving.Clear();
        Waiting = [];
    }

    /// <summary>Returns whether none of a shard's in-sync copies is on a silo that stays, although such silos exist.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="staying">The silos that stay.</param>
    public static bool IsAtRisk(ShardPresent shard, IReadOnlyCollection<string> staying)
    {
        ArgumentNullException.ThrowIfNull(shard);
        return shard.Primary.Length > 0 && staying.Count > 0 && !shard.InSync.Any(staying.Contains);
    }

    /// <summary>Retires completed moves, starts new ones, and returns the next step for each.</summary>
    /// <param name="present">The status of every shard, indexed by number.</param>
    /// <param name="replicas">The desired number of replicas.</param>
    /// <param name="silos">The participating silos.</param>
    /// <param name="balance">False to perform only required moves.</param>
    /// <param name="movesMax">The maximum number of concurrent moves that involve one silo.</param>
    /// <param name="nowMs">The current time.</param>
    /// <param name="arrived">The number of moves completed since the previous call.</param>
    public IReadOnlyList<(ShardPresent Shard, ShardStep Step)> Next(
        IReadOnlyList<ShardPresent> present, int replicas, IReadOnlyCollection<LayoutSilo> silos, bool balance, int movesMax, long nowMs, out int arrived)
    {
        HashSet<string> staying = [.. LayoutSilo.Staying(silos).Select(static silo => silo.Silo)];
        HashSet<string> draining = [.. silos.Select(static silo => silo.Silo).Where(silo => !staying.Contains(silo))];
        HashSet<string> returning = [.. silos.Where(static silo => silo is { Leaving: true, Returns: true }).Select(static silo => silo.Silo)];
        string? attracting = silos.Where(static silo => silo.AttractsPrimaries).Select(static silo => silo.Silo).FirstOrDefault();
        int copies = replicas + 1;
        CancelHandOversTo([.. silos.Where(static silo => !silo.Standing.TakesPrimaries).Select(static silo => silo.Silo)]);
        arrived = Settle(present, staying, returning, copies);
        ShardPlaces[] input = [.. present.Select(shard =>
            (_moving.GetValueOrDefault(shard.Shard)?.Target ?? PlacesOf(shard, staying, draining, copies)) with { Size = shard.Size })];
        ShardPlaces[] plan = LayoutPlanner.Plan(input, replicas, silos, balance);
        Waiting = [.. present
            .Where(shard => shard.Primary.Length > 0 && !_moving.ContainsKey(shard.Shard))
            .Select(shard => (Shard: shard, Move: new ShardMove(ReasonOf(shard, staying, draining), plan[shard.Shard], nowMs)))
            .Where(planned => !ComeBack(planned.Shard, staying, returning) && (balance || planned.Move.Reason != MoveReason.Balance) && !HasArrived(planned.Shard, planned.Move, staying, copies))
            .Where(planned => !OnlyAttractsEmptyShard(planned.Shard, planned.Move, attracting))
            .OrderBy(planned => planned.Move.Reason).ThenBy(planned => planned.Shard.BytesTo(planned.Move.Target)).ThenBy(planned => planned.Shard.Shard)];
        Admit(present, movesMax, nowMs);
        return [.. _moving
            .Select(move => (Shard: present[move.Key], Step: StepOf(present[move.Key], move.Value, staying, nowMs)))
            .Select(next => next with { Step = _handOvers.Postpone(next.Shard, next.Step, nowMs) })
            .Where(static next => next.Step.Want is not null || next.Step.HandOverTo is not null)];
    }

    /// <summary>
    /// Returns the planner's input for a shard. An in-sync copy on a silo that stays is never dropped for one that is still syncing.
    /// </summary>
    private static ShardPlaces PlacesOf(ShardPresent shard, HashSet<string> staying, HashSet<string> draining, int copies) =>
        shard.InSync.Any(draining.Contains) && shard.InSync.Count(staying.Contains) >= Math.Min(copies, staying.Count)
            ? new ShardPlaces(shard.Primary, [.. shard.InSync], shard.Pinned)
            : shard.Places;

    /// <summary>Returns whether all of a shard's leaving copies will return, and enough copies remain meanwhile.</summary>
    private bool ComeBack(ShardPresent shard, HashSet<string> staying, HashSet<string> returning)
    {
        int stay = shard.InSync.Count(staying.Contains);
        return returning.Count > 0 && stay < shard.InSync.Count && stay >= Math.Max(1, Math.Min(EnoughCopies, staying.Count)) && shard.InSync.All(silo => staying.Contains(silo) || returning.Contains(silo));
    }

    /// <summary>Returns whether a move would only hand an empty shard over to the silo that attracts the primaries.</summary>
    private static bool OnlyAttractsEmptyShard(ShardPresent shard, ShardMove move, string? attracting) =>
        move is { Reason: MoveReason.Balance, Target: var target }
        && target.Primary == attracting
        && shard.DataBytes == 0
        && shard.IsAt(target with { Primary = shard.Primary });

    private static MoveReason ReasonOf(ShardPresent shard, HashSet<string> staying, HashSet<string> draining) =>
        !shard.InSync.Any(draining.Contains) ? MoveReason.Balance : IsAtRisk(shard, staying) ? MoveReason.LastCopyLeaves : MoveReason.SiloDrains;

    /// <summary>
    /// Returns whether a move is complete. An urgent move accepts a primary on any staying silo, because leaving silos choose their own
    /// receivers.
    /// </summary>
    private static bool HasArrived(ShardPresent shard, ShardMove move, HashSet<string> staying, int copies) => move.Reason switch
    {
        MoveReason.LastCopyLeaves => shard.InSync.Any(staying.Contains),
        MoveReason.SiloDrains => staying.Contains(shard.Primary) && shard.IsAsNearAsCanBe(move.Target with { Primary = shard.Primary }, copies),
        _ => shard.IsAsNearAsCanBe(move.Target, copies),
    };

    /// <summary>A move that was planned before a demotion would return a primary to the demoted silo. It is planned again.</summary>
    private void CancelHandOversTo(HashSet<string> silos)
    {
        foreach ((int shard, ShardMove move) in _moving)
        {
            if (move.Reason != MoveReason.LastCopyLeaves && silos.Contains(move.Target.Primary))
                _moving.Remove(shard);
        }
    }

    /// <summary>Retires moves that are complete, whose target is gone, or whose primary has since settled elsewhere.</summary>
    private int Settle(IReadOnlyList<ShardPresent> present, HashSet<string> staying, HashSet<string> returning, int copies)
    {
        int arrived = 0;
        foreach ((int number, ShardMove move) in _moving.ToArray())
        {
            ShardPresent shard = present[number];
            bool isThere = HasArrived(shard, move, staying, copies) || ComeBack(shard, staying, returning);
            if (isThere)
                arrived++;
            bool isPlaced = staying.Contains(shard.Primary) && (shard.Pinned ? shard.Primary != move.Target.Primary : !move.Target.Copies.Contains(shard.Primary) && move.Reason != MoveReason.Balance);
            if (isThere || isPlaced || shard.Primary.Length == 0 || !move.Target.Copies.All(staying.Contains))
                _moving.Remove(number);
        }

        return arrived;
    }

    /// <summary>Assigns slots to the waiting moves, most urgent first.</summary>
    private void Admit(IReadOnlyList<ShardPresent> present, int movesMax, long nowMs)
    {
        // Less urgent moves give up their slots. Their primaries finish the current step, but get no further ones.
        bool isRisky = Waiting.Count > 0 && Waiting[0].Move.Reason == MoveReason.LastCopyLeaves;
        if (isRisky)
        {
            foreach (int shard in _moving.Where(static move => move.Value.Reason != MoveReason.LastCopyLeaves).Select(static move => move.Key).ToArray())
                _moving.Remove(shard);
        }

        _handOvers.Observe(present, _moving, nowMs);
        MoveSlots slots = new(movesMax);
        foreach ((int shard, ShardMove move) in _moving.Where(move => HoldsPlace(move.Value, nowMs)))
            slots.Take(present[shard], move.Target);
        bool isAnyAtRisk = isRisky || _moving.Values.Any(move => move.Reason == MoveReason.LastCopyLeaves && HoldsPlace(move, nowMs));
        List<(ShardPresent Shard, ShardMove Move)> left = [];
        foreach ((ShardPresent shard, ShardMove move) in Waiting)
        {
            // A more urgent move needs a slot on several silos at once, so no other move may take one while it waits.
            bool isOutranked = (isAnyAtRisk && move.Reason != MoveReason.LastCopyLeaves)
                || (left.Count > 0 && left[0].Move.Reason < move.Reason);
            if (isOutranked || !slots.AreFree(shard, move.Target) || !_handOvers.TryStart(shard, move, nowMs))
            {
                left.Add((shard, move));
                continue;
            }

            _moving[shard.Shard] = move;
            slots.Take(shard, move.Target);
        }

        Waiting = left;
    }

    private static bool HoldsPlace(ShardMove move, long nowMs) => nowMs - move.SinceMs < (move.Reason == MoveReason.Balance ? PlaceMs : UrgentPlaceMs);

    /// <summary>
    /// Returns a move's next step. A shard at risk is first copied to one silo. Each time that takes too long, another silo is added, since
    /// any copy will do.
    /// </summary>
    private static ShardStep StepOf(ShardPresent shard, ShardMove move, HashSet<string> staying, long nowMs)
    {
        if (move.Reason == MoveReason.LastCopyLeaves)
        {
            int more = (int)Math.Min((nowMs - move.SinceMs) / UrgentPlaceMs, staying.Count);
            IEnumerable<string> others = move.Target.Replicas.Union(staying.Order(StringComparer.Ordinal)).Where(silo => silo != move.Target.Primary);
            return ShardStep.Next(shard, new ShardPlaces(move.Target.Primary, [move.Target.Primary, .. others.Take(more)]));
        }

        if (move.Reason == MoveReason.Balance)
            return ShardStep.Next(shard, move.Target);

        // A primary on a leaving silo does not count, so keep the staying copies until the target copies are in sync.
        string[] kept = move.Target.Copies.All(shard.InSync.Contains) ? [] : [.. shard.InSync.Where(staying.Contains)];
        return ShardStep.Next(shard, new ShardPlaces(staying.Contains(shard.Primary) ? shard.Primary : move.Target.Primary, [.. move.Target.Copies.Union(kept)]));
    }
}
