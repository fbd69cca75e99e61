using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Formats.Following;

namespace Grid.Following.Psync;

/// <summary>Follows each primary of the source as a replica does. Either all streams resume, or all begin with a snapshot.</summary>
internal sealed class PsyncSession(IFollowTarget target, IGrid grid, string credentialsDirectory, TimeProvider time)
    : RedisSession(target, credentialsDirectory, time)
{
    private PrimaryFollower[] _followers = [];

    protected override async Task FollowAsync(SourceSettings settings, CancellationToken cancellation)
    {
        FollowRecord[]? records = Target.Link.IsComplete ? await Target.ReadPositionsAsync(cancellation).ConfigureAwait(false) : null;
        if (records is not null && Array.Exists(records, static record => record.Positions.Count == 0))
        {
            // A shard has lost its data, and readers must not take its keys for missing while the source is down.
            await Target.BeginSyncAsync(cancellation).ConfigureAwait(false);
            records = null;
        }

        string standalone = PrimaryFollower.StreamNameOf(settings, new SourcePrimary(default, Slots: ""));
        CommandStream? applied = records is null ? null : CommandStream.Resume(Target, standalone, records);
        SourceLayout layout = await FindAsync(settings, info => PrimaryFollower.CanResume(applied, info), cancellation).ConfigureAwait(false);
        _followers = [.. layout.Primaries.Select(primary => new PrimaryFollower(Target, layout, primary, grid, Time))];
        try
        {
            // By default, a primary waits for five seconds in case other replicas want the same snapshot.
            if (records is null)
                Target.Report(new FollowProgress(FollowState.Connecting) { Detail = "waiting for the source to start its snapshot" });
            await Task.WhenAll(_followers.Select(follower => follower.ConnectAsync(records, cancellation))).ConfigureAwait(false);
            if (!Array.TrueForAll(_followers, static follower => follower.Resumes))
            {
                await Task.WhenAll(_followers.Where(static one => one.Resumes).Select(one => one.ConnectAsync(records: null, cancellation)))
                    .ConfigureAwait(false);
                await Target.ResetAsync(cancellation).ConfigureAwait(false);
            }

            await ConcurrentWork.RunAsync(
                [.. _followers.Select(Func<CancellationToken, Task> (follower) => follower.RunAsync), token => ReportAsync(layout, token)],
                cancellation).ConfigureAwait(false);
        }
        finally
        {
            Array.ForEach(_followers, static follower => follower.Dispose());
        }
    }

    protected override Task<FollowComparison> CompareAsync(SourceLayout layout, CancellationToken cancellation)
    {
        return new SourceComparison(layout, grid, Time, ReadAtOneOffsetAsync, isExact: true).RunAsync(cancellation);

        // The stream is held before the source reads the keys, and then runs exactly to the offset of that read.
        async Task<List<KeyPair>> ReadAtOneOffsetAsync(KeyPage page)
        {
            PrimaryFollower follower = _followers[page.Primary];
            List<KeyPair> pairs = [];
            try
            {
                foreach (byte[][] keys in page.SplitForTransactions(layout.Primaries[page.Primary].IsInCluster))
                {
                    follower.Gate.Limit = 0;
                    (SourceInfo info, EntryDigest[] digests) = await page.Source.DigestAtomicallyAsync(keys, cancellation).ConfigureAwait(false);
                    long offset = follower.Gate.Limit = follower.OffsetOf(info);
                    await follower.Gate.WaitUntilAppliedAsync(offset, cancellation).ConfigureAwait(false);
                    pairs.AddRange(await page.Local.PairAsync(keys, digests, cancellation).ConfigureAwait(false));
                }
            }
            finally
            {
                follower.Gate.Limit = long.MaxValue;
            }

            return pairs;
        }
    }

    protected override async Task<string[]> CatchUpAsync(SourceLayout layout, SourceInfo[] infos, CancellationToken cancellation)
    {
        foreach ((PrimaryFollower follower, SourceInfo info) in _followers.Zip(infos))
            await follower.Gate.WaitUntilAppliedAsync(follower.OffsetOf(info), cancellation).ConfigureAwait(false);
        return [$"Grid has all writes of the source, up to offset {string.Join(", ", infos.Select(static info => info.Offset))}."];
    }

    private async Task ReportAsync(SourceLayout layout, CancellationToken cancellation)
    {
        Task loaded = Task.WhenAll(_followers.Select(static follower => follower.Loaded));
        await AwaitSyncAsync(layout, loaded, () => _followers.Sum(static follower => follower.LoadedEntries), cancellation).ConfigureAwait(false);
        while (true)
        {
            (long CurrentAt, long Bytes)[] lags = [.. _followers.Select(static follower => follower.Lag.Measure(follower.Gate.Applied))];
            Target.Report(new FollowProgress(FollowState.Streaming)
            {
                Lag = Time.GetElapsedTime(lags.Min(static lag => lag.CurrentAt)),
                LagBytes = lags.Sum(static lag => lag.Bytes),
                Detail = string.Join(", ", layout.Primaries.Zip(_followers, static (at, one) => $"{at.Address} at offset {one.Gate.Applied}")),
            });
            await Task.Delay(ReportInterval, Time, cancellation).ConfigureAwait(false);
        }
    }
}
