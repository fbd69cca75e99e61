using Grid.Formats.Operations;
using Grid.Formats.Stores;
using Grid.Replication.Fetching;

namespace Grid.Replication.Stores;

/// <summary>Admits a write behind to a key that is set aside only after the database has accepted its value in a trial.</summary>
/// <remarks>The value is usually derived from the rejected one, so it would be acknowledged and then rejected too.</remarks>
internal sealed class TrialGate(ShardStores stores)
{
    /// <summary>
    /// The number of trials of one key from which the latest decides for any value, because a procedure can write another one each time.
    /// </summary>
    private const int MaxTrials = 8;

    private static readonly Obstacle Trying = Obstacle.Deferral("its key is set aside, and the database is checking the new value", 5);

    public Obstacle? Check(BackedShard backing, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value)
    {
        // An entry from before an accepted loss has no time for a retry, and the database has not rejected it.
        if (backing.Unsaved.Find(key, hash) is not { Error: not null, RetryAtMs: < long.MaxValue, History: { } history } entry)
            return null;
        byte[] completed = backing.Complete(key, hash, value) ?? value.ToArray();
        List<StoreBarrier> trials = entry.Trials ??= [];
        StoreBarrier? trial = trials.Find(known => completed.AsSpan().SequenceEqual(known.Trial?.Value))
            ?? (trials.Count == MaxTrials ? trials[^1] : null);
        if (trial is null && trials is [] or [.., { HasEnded: true }])
        {
            RowChange change =
                new(entry.Key, completed) { HasOriginal = history.HasOriginal, Original = history.Original, Row = history.Row };
            trials.Add(new StoreBarrier(backing.Name, BarrierKind.Related) { Trial = change });
            stores.Gateway!.Await(trials[^1]);
        }

        if (trial is not { HasEnded: true })
            return Trying;
        if (trial.Verdict.Outcome == SaveOutcome.Stored)
            return null;
        trials.Remove(trial);
        if (trial.Verdict.IsConflict)
            backing.Stale.Add(entry.Key, stores.Marks.Now);
        string error = backing.NoteError(trial.Verdict.Error, stores.Marks.Now);
        return trial.Verdict.Outcome is SaveOutcome.Rejected or SaveOutcome.Blocked
            ? Obstacle.Error($"{StoreErrorCodes.Rejected} the key is set aside, and the database rejects the new value too: {error}")
            : backing.Through.Unavailable(error);
    }
}
