using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Replication.Records;

namespace Grid.Tests.Simulation;

/// <content>
/// Checks what a crash of all silos would leave, at every step: an acknowledged write survives the processes (invariant C1), and what
/// another shard depends on survives a power failure (invariant C2).
/// </content>
internal sealed partial class Oracle
{
    /// <summary>The committed position at the time when a call that may write asked this shard to validate its reads.</summary>
    private readonly Dictionary<TransactionId, LogPosition> _validating = [];

    /// <summary>The newest write that was acknowledged since the last power loss.</summary>
    private LogPosition _written;

    /// <summary>The newest position on which a message to another shard has depended.</summary>
    private LogPosition _flushed;

    public void OnPowerLost() => _written = default;

    private void NoteWritten(Term term, LogPosition at)
    {
        if (world.Plan.FlushMs == 0)
            return;
        world.Count("Written");
        foreach (ShardRecord record in RecordsOf(term))
            Require(IsWritten(record, at), $"C1: {at} is acknowledged, and no disk that {record} lists has it");
        if (at.Offset > _written.Offset)
            _written = at;
    }

    private void NoteFlushed(Term term, LogPosition at, string message)
    {
        if (world.Plan.FlushMs == 0)
            return;
        world.Count("Flushed");
        foreach (ShardRecord record in RecordsOf(term))
            Require(IsFlushed(record, at), $"C2: {message} depends on {at}, and no disk that {record} lists has flushed it");
        if (at.Offset > _flushed.Offset)
            _flushed = at;
    }

    /// <summary>A record that lists no disk makes the shard wait for an operator, so it loses nothing silently.</summary>
    private void CheckPromises(ShardRecord record, string what)
    {
        if (record.OnDisk.IsEmpty)
            return;
        Require(IsWritten(record, _written), $"C1: {what} lists no disk that has the acknowledged {_written}");
        Require(IsFlushed(record, _flushed), $"C2: {what} lists no disk that has flushed {_flushed}");
    }

    private void CheckPromises(KeptCopy restored, ShardRecord after)
    {
        bool isExcused = world.Plan.DiskCorruption > 0;
        Require(isExcused || world.HasFailedFlush || restored.Holds(_written), $"C1: {after} recovers without the acknowledged {_written}");
        Require(isExcused || restored.Holds(_flushed), $"C2: {after} recovers without {_flushed}, on which another shard depends");
        _written = restored.Holds(_written) ? _written : default;
        _flushed = restored.Holds(_flushed) ? _flushed : default;
    }

    /// <summary>Returns the records of a term that are stored or can still be stored.</summary>
    private IEnumerable<ShardRecord> RecordsOf(Term term) =>
        world.Store.MayLand(shard).Append(world.Store.Current(shard)).Where(record => record.Epoch == term.Epoch);

    private bool IsWritten(ShardRecord record, LogPosition at) => at.Offset == 0 || world.HasFailedFlush
        || record.OnDisk.Any(copy => IsOnDisk(copy, at) || world.DiskOf(copy).FindWritten(shard, copy.CopyId)?.Holds(at) == true);

    private bool IsFlushed(ShardRecord record, LogPosition at) => at.Offset == 0 || record.OnDisk.Any(copy => IsOnDisk(copy, at));
}
