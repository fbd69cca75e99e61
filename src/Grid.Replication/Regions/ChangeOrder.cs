using System.Text;
using Grid.Formats.Transactions;

namespace Grid.Replication.Regions;

/// <summary>
/// Merges the steps of all source shards into groups, so that the follower applies each transaction completely or not at all. The rules are
/// in src/docs/internals/following.md.
/// </summary>
/// <remarks>
/// <para>
/// A participant's keys are locked from its prepare to its resolution, so its changes can be applied at any point in between. They are
/// applied with the home's decision, and the resolution then changes nothing. Every wait is for a step that happened earlier at the source,
/// so there is no deadlock.
/// </para>
/// <para>
/// While contents are being replaced, the shards start at unrelated points, and each applies its own log without waiting. That ends at a
/// cut, where no transaction is in flight.
/// </para>
/// <para>Not thread-safe. If a group fails, the owner must start over from the stored positions.</para>
/// </remarks>
/// <param name="shards">The number of shards.</param>
internal sealed class ChangeOrder(int shards)
{
    /// <summary>Null for a shard whose contents are being replaced.</summary>
    private readonly ShardQueue?[] _queues = new ShardQueue?[shards];

    /// <summary>The version up to which each shard applies its steps without regard to the others.</summary>
    private ulong[] _cut = new ulong[shards];

    /// <summary>The size from which a shard's part takes no more steps.</summary>
    public int MaxPartBytes { get; init; } = 512 << 10;

    /// <summary>The size from which a batch takes no more steps.</summary>
    public int MaxBatchBytes { get; init; } = 8 << 20;

    /// <summary>Whether the shards are independent, and the owner must call <see cref="SetCut"/> once all have started.</summary>
    public bool NeedsCut => _cut[0] == ulong.MaxValue;

    /// <summary>Whether no transaction is partly applied, once the groups that were taken are applied.</summary>
    public bool IsConsistent => HasReached(_cut);

    /// <summary>The queue of each shard, or null for one that has not started.</summary>
    public IReadOnlyList<ShardQueue?> Queues => _queues;

    public bool HasReached(ulong[] versions) => _queues.Zip(versions).All(static shard => shard.First?.Version >= shard.Second);

    /// <summary>Starts a shard at its stored position.</summary>
    public void Start(int shard, SourcePosition position) => _queues[shard] = new ShardQueue(position);

    /// <summary>Forgets a shard, whose contents must be replaced. The owner must call <see cref="Loosen"/> before it changes them.</summary>
    public void Stop(int shard) => _queues[shard] = null;

    /// <summary>Makes the shards independent. The owner must first record durably that the follower is not consistent.</summary>
    public void Loosen() => _cut = [.. Enumerable.Repeat(ulong.MaxValue, shards)];

    /// <summary>Sets the point from which the order applies again.</summary>
    /// <param name="cut">
    /// A version for each shard, such that each transaction is entirely before or after it. It must have been taken after all shards
    /// started, and after the last <see cref="Take"/>.
    /// </param>
    public void SetCut(ulong[] cut) => _cut = cut;

    /// <summary>Queues a run. That of a stopped shard is ignored.</summary>
    public void Add(in ChangeRun run) => _queues[run.Shard]?.Add(run);

    /// <summary>Takes the steps that can be applied now. The owner must apply all groups before it takes more.</summary>
    /// <param name="savesAll">Whether shards without changes also store their positions.</param>
    public List<List<ShardPart>> Take(bool savesAll)
    {
        ChangeBatch batch = new();
        for (bool hasAdvanced = true; hasAdvanced && batch.Bytes < MaxBatchBytes;)
        {
            hasAdvanced = false;
            for (int shard = 0; shard < shards && batch.Bytes < MaxBatchBytes; shard++)
                hasAdvanced |= TryAdvance(shard, batch);
        }

        for (int shard = 0; shard < shards; shard++)
        {
            if (_queues[shard] is { } queue && (savesAll ? batch.PartOf(shard) : batch.Find(shard)) is { } part)
                part.Position = queue.Position;
        }

        return batch.Groups;
    }

    private bool TryAdvance(int shard, ChangeBatch batch)
    {
        if (_queues[shard] is not { } queue || !queue.TryPeek(out ChangeStep step) || !HasRoom(shard, batch))
            return false;
        bool isOrdered = step.Version > _cut[shard];
        switch (step.Kind)
        {
            case ChangeStepKind.Clear when batch.Find(shard) is not null:
                return false;
            case ChangeStepKind.Clear:
                batch.PartOf(shard).Cleared = Encoding.UTF8.GetString(step.Body.Span);
                break;
            case ChangeStepKind.Decision when isOrdered && !Array.TrueForAll(step.Parts!, part => IsReady(step.Id, part, batch)):
                return false;
            case ChangeStepKind.Decision when isOrdered:
                Decide(shard, step, batch);
                break;
            case ChangeStepKind.Resolution when queue.Find(step.Id) is { IsApplied: true }:
                break;
            case ChangeStepKind.Resolution when isOrdered && !step.Body.IsEmpty:
                return false;
            case ChangeStepKind.Changes or ChangeStepKind.Decision or ChangeStepKind.Resolution:
                batch.Add(shard, step.Body);
                break;
        }

        queue.Advance();
        return true;
    }

    private bool HasRoom(int shard, ChangeBatch batch) => batch.Find(shard) is not { } part || (part.Cleared is null && part.Bytes < MaxPartBytes);

    /// <summary>Returns whether a participant has everything that preceded its prepare, and can take the changes now.</summary>
    private bool IsReady(TransactionId id, PreparedPart part, ChangeBatch batch) => _queues[part.Shard] is { } queue
        && queue.HasPassed(part.Version) && HasRoom(part.Shard, batch) && queue.Find(id) is not { Changes.IsEmpty: true };

    private void Decide(int home, in ChangeStep decision, ChangeBatch batch)
    {
        batch.Add(home, decision.Body);
        foreach (PreparedPart part in decision.Parts!)
        {
            if (_queues[part.Shard]!.Find(decision.Id) is not { } prepared)
                continue;
            prepared.IsApplied = true;
            batch.Add(part.Shard, prepared.Changes);
            batch.Join(home, part.Shard);
        }
    }
}
