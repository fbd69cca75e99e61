using Grid.Formats.Mutations;
using Grid.Replication.Copies;

namespace Grid.Tests.Disk.Simulated;

/// <summary>Tracks the part of a shard's copy that was reported as persisted, or as written.</summary>
internal sealed class Promise
{
    private readonly List<Guid> _begun = [];
    private Guid? _copy;
    private LogPosition _position;
    private Sight _taken;
    private Sight _confirmed;

    /// <summary>Whether the copy was removed.</summary>
    public bool MayBeGone { get; set; }

    /// <summary>Records that the journal switched to a copy, which recovery may return from now on.</summary>
    public void Begin(ShardCopy copy)
    {
        if (!_begun.Contains(copy.Name.CopyId))
            _begun.Add(copy.Name.CopyId);
    }

    /// <summary>Records that the writer collected the copy's new mutations.</summary>
    public void Take(ShardCopy copy)
    {
        Begin(copy);
        _taken = Sight.Of(copy);
    }

    /// <summary>Records the offset that the journal reported, with or without a flush.</summary>
    public void Confirm(ShardCopy copy, long offset, bool flushed)
    {
        if (offset < 0)
            return;
        if (_copy != copy.Name.CopyId)
            _confirmed = default;
        (_copy, _position, MayBeGone) = (copy.Name.CopyId, new LogPosition(copy.History.EpochAt(offset), offset), false);
        if (flushed)
            _confirmed = _taken;
    }

    /// <summary>Records that the copy was recovered.</summary>
    public void Restore(ShardCopy copy)
    {
        Take(copy);
        Confirm(copy, copy.Persisted, flushed: true);
    }

    /// <summary>Withdraws the promise.</summary>
    public void Void() => _copy = null;

    /// <summary>Records that the copy's tail was truncated.</summary>
    public void Cut(ShardCopy copy)
    {
        if (_copy == copy.Name.CopyId && _position.Offset > copy.Log.EndOffset)
            _position = copy.Position;
    }

    /// <summary>Throws if the recovered copy lacks persisted data.</summary>
    /// <param name="past">The shard's complete history.</param>
    /// <param name="shard">The shard.</param>
    /// <param name="restored">The recovered copy.</param>
    public void Check(ShardPast past, int shard, ShardCopy? restored)
    {
        if (_copy is null || (MayBeGone && restored?.Name.CopyId != _copy))
            return;
        if (restored is null)
            throw new SimulationException($"Shard {shard}: the copy at {_position} is gone.");
        if (restored.Name.CopyId != _copy)
        {
            if (_begun.IndexOf(restored.Name.CopyId) < _begun.IndexOf(_copy.Value))
                throw new SimulationException($"Shard {shard}: a copy that another one had replaced came back.");
            return;
        }

        if (past.Find(restored.Position)?.At(_position.Offset)?.Epoch is var epoch && (epoch ?? 0) != _position.Epoch)
            throw new SimulationException($"Shard {shard}: {_position} was on disk, and what came back ends at {restored.Position}.");
        Sight seen = Sight.Of(restored);
        if (seen.Committed < _confirmed.Committed || seen.Epoch < _confirmed.Epoch || seen.RecordVersion < _confirmed.RecordVersion)
            throw new SimulationException($"Shard {shard}: the copy had seen {_confirmed}, and now {seen}.");
    }

    private readonly record struct Sight(long Committed, long Epoch, long RecordVersion)
    {
        public static Sight Of(ShardCopy copy) => new(Math.Min(copy.CommittedSeen, copy.Log.EndOffset), copy.EpochSeen, copy.RecordVersionSeen);
    }
}
