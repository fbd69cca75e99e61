using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;

namespace Grid.Following.Psync;

/// <summary>Follows a source that refuses PSYNC, by copying whole keys when a notification names them.</summary>
/// <remarks>
/// Notifications miss some changes, and all that happen between two runs. A comparison therefore copies every key that differs, and both a
/// new run and a promotion include one.
/// </remarks>
internal sealed class ScanSession(IFollowTarget target, IGrid grid, string credentialsDirectory, TimeProvider time)
    : RedisSession(target, credentialsDirectory, time)
{
    private readonly List<PrimaryCopier> _copiers = [];

    protected override long ObservedWrites => _copiers.Sum(static copier => copier.Changed.Writes);

    protected override async Task FollowAsync(SourceSettings settings, CancellationToken cancellation)
    {
        SourceLayout layout = await FindAsync(settings, hasHistory: static _ => false, cancellation).ConfigureAwait(false);
        try
        {
            foreach (SourcePrimary primary in layout.Primaries)
                _copiers.Add(await PrimaryCopier.OpenAsync(Target, layout, primary, Time, cancellation).ConfigureAwait(false));
            if (!Target.Link.IsComplete)
                await Target.ResetAsync(cancellation).ConfigureAwait(false);
            await ConcurrentWork.RunAsync(
                [.. _copiers.Select(Func<CancellationToken, Task> (copier) => copier.RunAsync), token => SyncAndReportAsync(layout, token)],
                cancellation).ConfigureAwait(false);
        }
        finally
        {
            _copiers.ForEach(static copier => copier.Dispose());
        }
    }

    protected override async Task<FollowComparison> CompareAsync(SourceLayout layout, CancellationToken cancellation)
    {
        long copied = 0;
        await Task.WhenAll(_copiers.Select(copier => copier.CopyFunctionsAsync(cancellation))).ConfigureAwait(false);
        await Task.WhenAll(_copiers.Select(copier => copier.CopyOmittedAsync(cancellation))).ConfigureAwait(false);
        FollowComparison result = await new SourceComparison(layout, grid, Time, CopyAndReadAsync, isExact: false).RunAsync(cancellation)
            .ConfigureAwait(false);
        return copied == 0 ? result : result with { Details = [$"Keys that were out of date and were copied again: {copied}.", .. result.Details] };

        async Task<List<KeyPair>> CopyAndReadAsync(KeyPage page)
        {
            copied += page.Keys.Length;
            await _copiers[page.Primary].CopyAsync(page.Database, page.Keys, cancellation).ConfigureAwait(false);
            EntryDigest[] digests = await page.Source.DigestAsync(page.Keys, cancellation).ConfigureAwait(false);
            return await page.Local.PairAsync(page.Keys, digests, cancellation).ConfigureAwait(false);
        }
    }

    protected override async Task<string[]> CatchUpAsync(SourceLayout layout, SourceInfo[] infos, CancellationToken cancellation)
    {
        FollowComparison result = await CompareAsync(layout, cancellation).ConfigureAwait(false);
        return result.Different == 0
            ? [$"Compared {result.Compared} keys with the source, and found them equal.", .. result.Details]
            : throw new GridException($"{result.Different} keys differ from the source although they were copied again. {result.Details[^1]}");
    }

    private async Task SyncAndReportAsync(SourceLayout layout, CancellationToken cancellation)
    {
        if (Target.Link.IsComplete)
            Target.Report(new FollowProgress(FollowState.Syncing) { Detail = "copying the keys that changed while the link was down" });
        Task sync = Target.Link.IsComplete
            ? CompareAsync(layout, cancellation)
            : Task.WhenAll(_copiers.Select(copier => Task.WhenAll(copier.CopyFunctionsAsync(cancellation), copier.CopyAllAsync(cancellation))));
        await AwaitSyncAsync(layout, sync, () => _copiers.Sum(static copier => copier.CopiedEntries), cancellation).ConfigureAwait(false);
        while (true)
        {
            Target.Report(new FollowProgress(FollowState.Streaming)
            {
                Lag = Time.GetElapsedTime(_copiers.Min(static copier => copier.CurrentAt)),
                Detail = "copying notified keys",
            });
            await Task.Delay(ReportInterval, Time, cancellation).ConfigureAwait(false);
        }
    }
}
