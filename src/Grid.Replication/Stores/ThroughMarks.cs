using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Stores;
using Grid.Formats.Transactions;
using Grid.Replication.Transactions;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>The marks of a write-through batch, one for each change. They resolve the calls that have ended before the batch.</summary>
internal sealed class ThroughMarks(ShardStores stores, BackedShard backing)
{
    private readonly List<UnsavedEntry> _marks = [];

    public int Count => _marks.Count;

    public IEnumerable<UnsavedEntry> Logged => _marks.Where(static mark => mark.History is not null);

    private SuspendedCommits Suspended => stores.Coordinator.Suspended;

    /// <summary>Returns whether the row of a key that was marked up to a version may be newer than its entry.</summary>
    public bool HasPending(ulong version) => _marks is [var first, ..] && first.Oldest.Version <= version;

    /// <summary>Records that the calls of some changes have ended without a decision.</summary>
    public void SetInDoubt(int start, int count) => _marks.GetRange(start, count).ForEach(static mark => mark.IsInDoubt = true);

    /// <summary>Adds the marks of a write to the next mutation. The first one has its pending commit.</summary>
    public void Add(ThroughWrite write, FencePosition fence)
    {
        StoreCallId[] calls = [.. write.Calls.Where(static call => call.Number != 0).Select(static call => call.StoreId)];
        byte[]? commit = write.Commit?.Encode();
        foreach (RowChange change in write.Changes)
        {
            // A refresh could otherwise load the new row before the call is decided.
            ulong hash = KeyHash.Compute(change.Key);
            backing.Fetches.Void(change.Key, hash);
            _marks.Add(stores.Marks.AddMark(backing, change.Key, hash, new RowHistory
            {
                OldestVersion = stores.Marks.NextWrite.Version,
                IsWriteThrough = true,
                Sent = fence,
                Steps = [new RowStep(change.Value is null ? null : [], NextVersion: 0)],
                Calls = calls,
                Commit = commit,
            }));
            commit = null;
        }
    }

    /// <inheritdoc cref="IBatchSource.Adopt"/>
    public void Adopt(UnsavedEntry mark)
    {
        mark.IsInDoubt = true;
        _marks.Add(mark);
        if (mark.History!.Commit is { } commit)
            Suspended.Add(PendingCommit.Read(commit), stores.Marks.Now);
    }

    /// <summary>Removes the marks of a batch that has ended. Returns false if that must be repeated.</summary>
    public bool TryRemove(SaveResult result)
    {
        // The mutation with the marks can have failed for lack of memory.
        _marks.RemoveAll(static mark => mark.History is null);
        if (!_marks.TrueForAll(mark => TryResolve(mark, result)))
            return false;
        bool mayBeStored = result.Outcome is SaveOutcome.Stored or SaveOutcome.Unknown;
        if (mayBeStored && _marks.Exists(mark => mark.IsInDoubt && stores.Term.Locks.IsPinned(backing.Name, mark.Hash)))
            return false;
        foreach ((int index, UnsavedEntry mark) in _marks.Index())
        {
            if (mayBeStored && mark.IsInDoubt)
                stores.Marks.AddRow(backing, mark, result.Rows?[index]);
            stores.Marks.AddMarkRemoval(mark);
        }

        if (mayBeStored && _marks.FindAll(static mark => mark.IsInDoubt) is [_, ..] inDoubt)
            stores.Doubts.AddRecords(inDoubt);
        if (_marks.Count > 0 && !stores.Marks.TryAppend())
            return false;
        _marks.ForEach(backing.Unsaved.Remove);
        _marks.Clear();
        return true;
    }

    /// <summary>Commits or aborts the suspended transaction of a mark, if it has one.</summary>
    private bool TryResolve(UnsavedEntry mark, SaveResult result)
    {
        if (mark.History!.Commit is not { } encoded || (PendingCommit.Read(encoded) is var commit && !Suspended.Contains(commit.Id)))
            return true;
        if (result.Outcome == SaveOutcome.Stored || (result.Outcome == SaveOutcome.Unknown && IsShownBy(commit, result.Rows!)))
            return Suspended.TryCommit(commit, stores.Marks.Now);
        Suspended.Remove(commit.Id);
        return true;
    }

    /// <summary>Without a readable fence, the first row that has either its old or its new state shows whether a batch has committed.</summary>
    private bool IsShownBy(PendingCommit commit, byte[]?[] rows)
    {
        for (SpanReader changes = new(commit.Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            if (change.Keyspace != backing.Data!.Id || change.Kind is not (KeyChangeKind.Set or KeyChangeKind.Delete))
                continue;
            UnsavedEntry mark = backing.Unsaved.Find(change.Key, KeyHash.Compute(change.Key))!;
            byte[]? row = rows[_marks.IndexOf(mark)];
            bool isNew = (change.Kind == KeyChangeKind.Set ? new RowState(change.Body) : default).Matches(row);
            if (isNew != backing.StateOf(mark.Key, mark.Hash).Matches(row))
                return isNew;
        }

        backing.NoteError(
            $"transaction {commit.Id} was aborted, because neither the fence nor its rows show whether the database has committed it",
            stores.Marks.Now);
        return false;
    }
}
