using Grid.Client;
using Grid.Following.Links;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>Keys of one database of one primary. <paramref name="Source"/> has selected the database.</summary>
internal sealed record KeyPage(int Primary, int Database, byte[][] Keys, SourceKeys Source, LocalKeys Local)
{
    private const int MaxTransactionKeys = 32;

    /// <summary>Groups the keys so that the source can read each group in a short transaction.</summary>
    public IEnumerable<byte[][]> SplitForTransactions(bool isInCluster) =>
        Keys.GroupBy(key => isInCluster ? ClusterSlots.Of(key) : 0).SelectMany(static slot => slot.Chunk(MaxTransactionKeys));
}

/// <summary>Verifies a link to Redis or Valkey, one key at a time.</summary>
/// <remarks>The source cannot hash ranges of keys. It can only dump them, so each key gets an <see cref="EntryDigest"/>.</remarks>
/// <param name="layout">The source.</param>
/// <param name="grid">This cluster.</param>
/// <param name="time">The clock.</param>
/// <param name="reread">Reads keys on both sides in a way that removes the effect of the lag.</param>
/// <param name="isExact">Whether that also works for keys that keep changing.</param>
internal sealed class SourceComparison(
    SourceLayout layout, IGrid grid, TimeProvider time, Func<KeyPage, Task<List<KeyPair>>> reread, bool isExact)
    : LinkVerifier<KeyPair>(PausesMs, time)
{
    /// <summary>Not a backoff: the pauses outlast the usual lag, and then the difference between the two sides' clocks.</summary>
    private static readonly int[] PausesMs = [0, 20, 200, 1000];

    protected override bool ReportsChangingKeys => true;

    protected override async Task CompareAsync(CancellationToken cancellation)
    {
        List<SourceKeys> sources = [];
        try
        {
            foreach (SourcePrimary primary in layout.Primaries)
            {
                sources.Add(new SourceKeys(await layout.ConnectAsync(primary, cancellation).ConfigureAwait(false), layout.Version, Time));
                await CompareSourceKeysAsync(sources.Count - 1, sources[^1], cancellation).ConfigureAwait(false);
                if (primary.HasFunctions && layout.Settings.IsWholeServer)
                    await CompareFunctionsAsync(sources[^1].Connection, cancellation).ConfigureAwait(false);
            }

            foreach (int database in layout.Settings.Databases.Keys)
                await FindExtraKeysAsync(database, sources, cancellation).ConfigureAwait(false);
        }
        finally
        {
            sources.ForEach(static source => source.Dispose());
        }
    }

    protected override byte[] KeyOf(KeyPair pair) => pair.Key;

    protected override string? Describe(KeyPair pair) => pair.Describe(comparesTimes: !isExact || layout.Version.Major >= 7);

    protected override string? FindObstacle(KeyPair pair) =>
        pair is { Source.Exists: true, Local.Exists: true } && (pair.Source.IsUnreadable || pair.Local.IsUnreadable)
            ? EntryDigest.UnreadableText
            : null;

    protected override bool HasChanged(KeyPair earlier, KeyPair later) =>
        !isExact && earlier.Source.Describe(later.Source, comparesTimes: true) is not null;

    private async Task CompareSourceKeysAsync(int primary, SourceKeys source, CancellationToken cancellation)
    {
        await foreach ((int database, byte[][] keys) in source.ScanAsync(layout.Settings, layout.Primaries[primary], cancellation)
            .ConfigureAwait(false))
        {
            LocalKeys local = LocalOf(database);
            EntryDigest[] digests = await source.DigestAsync(keys, cancellation).ConfigureAwait(false);
            List<KeyPair> pairs = await local.PairAsync(keys, digests, cancellation).ConfigureAwait(false);
            CountCompared(keys.Length);
            await SettleAsync(local.Name, pairs, suspects => reread(new KeyPage(primary, database, suspects, source, local)), cancellation)
                .ConfigureAwait(false);
        }
    }

    private async Task FindExtraKeysAsync(int database, List<SourceKeys> sources, CancellationToken cancellation)
    {
        LocalKeys local = LocalOf(database);
        await foreach (byte[][] keys in local.ScanAsync(cancellation).ConfigureAwait(false))
        {
            foreach (IGrouping<int, byte[]> owned in keys.GroupBy(key => Array.FindIndex(layout.Primaries, primary => primary.Owns(key))))
            {
                SourceKeys source = owned.Key >= 0 ? sources[owned.Key] : throw new IOException("The source has slots without a primary.");
                await source.SelectAsync(database, cancellation).ConfigureAwait(false);
                byte[][] missing = await source.FindMissingAsync([.. owned], cancellation).ConfigureAwait(false);
                await SettleAsync(
                    local.Name,
                    missing.Select(static key => new KeyPair(key, Source: default, EntryDigest.Unreadable, ReadAtMs: 0)),
                    suspects => reread(new KeyPage(owned.Key, database, suspects, source, local)),
                    cancellation).ConfigureAwait(false);
            }
        }
    }

    private async Task CompareFunctionsAsync(SourceConnection connection, CancellationToken cancellation)
    {
        foreach (int pauseMs in PausesMs)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(pauseMs), Time, cancellation).ConfigureAwait(false);
            FunctionLibraries source = await FunctionLibraries.ReadAsync(connection, layout.Version, cancellation).ConfigureAwait(false);
            if ((await FunctionLibraries.ReadAsync(grid, cancellation).ConfigureAwait(false)).Payload.AsSpan().SequenceEqual(source.Payload))
                return;
        }

        ReportDifference("The function libraries differ.");
    }

    private LocalKeys LocalOf(int database) => new(grid.GetKeyspace(layout.Settings.Databases[database]), Time);
}
