using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Commands.Transactions;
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

/// <summary>Compares all keys of the source and of Grid while both change. A key that seems to differ is read again. Single use.</summary>
/// <param name="layout">The source.</param>
/// <param name="grid">This cluster.</param>
/// <param name="time">The clock.</param>
/// <param name="reread">Reads keys on both sides in a way that removes the effect of the lag.</param>
/// <param name="isExact">Whether that also works for keys that keep changing.</param>
internal sealed class SourceComparison(SourceLayout layout, IGrid grid, TimeProvider time, Func<KeyPage, Task<List<KeyPair>>> reread, bool isExact)
{
    private const int MaxDetails = 100;

    /// <summary>The pauses between rereads. The two sides can disagree on an expiry for as long as their clocks differ.</summary>
    private static readonly int[] PausesMs = [0, 20, 200, 1000];

    private readonly List<string> _details = [];
    private long _compared;
    private long _different;

    public async Task<FollowComparison> RunAsync(CancellationToken cancellation)
    {
        List<SourceKeys> sources = [];
        try
        {
            foreach (SourcePrimary primary in layout.Primaries)
            {
                sources.Add(new SourceKeys(await layout.ConnectAsync(primary, cancellation).ConfigureAwait(false), layout.Version, time));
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

        return new FollowComparison(_compared, _different, [.. _details]);
    }

    private async Task CompareSourceKeysAsync(int primary, SourceKeys source, CancellationToken cancellation)
    {
        await foreach ((int database, byte[][] keys) in source.ScanAsync(layout.Settings, layout.Primaries[primary], cancellation)
            .ConfigureAwait(false))
        {
            LocalKeys local = LocalOf(database);
            EntryDigest[] digests = await source.DigestAsync(keys, cancellation).ConfigureAwait(false);
            List<KeyPair> pairs = await local.PairAsync(keys, digests, cancellation).ConfigureAwait(false);
            _compared += keys.Length;
            byte[][] suspects = [.. pairs.Where(pair => Describe(pair) is not null).Select(static pair => pair.Key)];
            await SettleAsync(new KeyPage(primary, database, suspects, source, local), cancellation).ConfigureAwait(false);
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
                byte[][] suspects = await source.FindMissingAsync([.. owned], cancellation).ConfigureAwait(false);
                await SettleAsync(new KeyPage(owned.Key, database, suspects, source, local), cancellation).ConfigureAwait(false);
            }
        }
    }

    private async Task CompareFunctionsAsync(SourceConnection connection, CancellationToken cancellation)
    {
        foreach (int pauseMs in PausesMs)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(pauseMs), time, cancellation).ConfigureAwait(false);
            FunctionLibraries source = await FunctionLibraries.ReadAsync(connection, layout.Version, cancellation).ConfigureAwait(false);
            if ((await FunctionLibraries.ReadAsync(grid, cancellation).ConfigureAwait(false)).Payload.AsSpan().SequenceEqual(source.Payload))
                return;
        }

        _different++;
        AddDetail("The function libraries differ.");
    }

    /// <summary>Reads suspects again, and reports those that differ every time.</summary>
    private async Task SettleAsync(KeyPage page, CancellationToken cancellation)
    {
        List<KeyPair> earlier = [], latest = [];
        for (int attempt = 0; attempt < PausesMs.Length && page.Keys.Length > 0; attempt++)
        {
            // When the details are full, the sides are known to differ, and the pauses would only make the comparison slow.
            if (_different < MaxDetails)
                await Task.Delay(TimeSpan.FromMilliseconds(PausesMs[attempt]), time, cancellation).ConfigureAwait(false);
            (earlier, latest) = (latest, KeepDifferent(await reread(page).ConfigureAwait(false), page.Local));
            page = page with { Keys = [.. latest.Select(static pair => pair.Key)] };
        }

        foreach (KeyPair pair in latest)
        {
            if (!isExact && earlier.Find(other => other.Key == pair.Key).Source.Describe(pair.Source, comparesTimes: true) is not null)
            {
                Skip(pair, page.Local, "kept changing");
                continue;
            }

            _different++;
            AddDetail($"{Name(pair, page.Local)} {Describe(pair)}.");
        }
    }

    private List<KeyPair> KeepDifferent(List<KeyPair> pairs, LocalKeys local)
    {
        List<KeyPair> different = [];
        foreach (KeyPair pair in pairs)
        {
            if (pair is { Source.Exists: true, Local.Exists: true } && (pair.Source.IsUnreadable || pair.Local.IsUnreadable))
                Skip(pair, local, EntryDigest.UnreadableText);
            else if (Describe(pair) is not null)
                different.Add(pair);
        }

        return different;
    }

    private string? Describe(KeyPair pair) => pair.Describe(comparesTimes: !isExact || layout.Version.Major >= 7);

    private void Skip(KeyPair pair, LocalKeys local, string reason)
    {
        _compared = Math.Max(_compared - 1, 0);
        AddDetail($"{Name(pair, local)} was not compared, because it {reason}.");
    }

    private static string Name(KeyPair pair, LocalKeys local) => $"Key '{CommandException.Quote(pair.Key)}' of keyspace '{local.Name}'";

    private LocalKeys LocalOf(int database) => new(grid.GetKeyspace(layout.Settings.Databases[database]), time);

    private void AddDetail(string sentence)
    {
        if (_details.Count < MaxDetails)
            _details.Add(sentence);
    }
}
