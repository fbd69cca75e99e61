using System.Globalization;
using System.Text;
using Grid.Client;

namespace Grid.OrleansProviders;

/// <summary>Stores each reminder as an entry whose version is the ETag.</summary>
/// <remarks>
/// Thread-safe. Silos read reminders by ranges of grain hashes. A key therefore starts with the first byte of the hash as a tag: reminders
/// with the same first byte share a shard, and a range read scans only the shards of its bytes.
/// </remarks>
internal sealed class GridReminderTable(IGrid grid, ShutdownMonitor shutdown) : IReminderTable
{
    internal const string Keyspace = "orleans-reminders";

    /// <summary>A range that covers an eighth of all hashes or more is read with one scan of all shards.</summary>
    private const uint LargeRange = 1u << 29;

    /// <summary>A silo reads its range as soon as it is active, when the shards of a new cluster may not have primaries yet.</summary>
    private static readonly CallOptions ScanCall = new() { Timeout = TimeSpan.FromMinutes(1) };

    private readonly IKeyspace<string, string> _rows =
        grid.GetKeyspace<string, string>(Keyspace, new KeyspaceOptions { ReadMode = ReadMode.Linearizable });

    /// <summary>Whether the reminders are being restored, so that the silo must schedule none.</summary>
    public bool IsRestoring { get; set; }

    public Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) => ReadRow(grainId, reminderName, CancellationToken.None);

    public async Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName, CancellationToken cancellationToken)
    {
        string key = KeyOf(grainId, reminderName);
        GridEntry<string> row = await _rows.GetEntryAsync(key, default, cancellationToken).ConfigureAwait(false);
        return row.Found ? Read(key, row.Value!, row.Version) : null;
    }

    public Task<ReminderTableData> ReadRows(GrainId grainId) => ReadRows(grainId, CancellationToken.None);

    public Task<ReminderTableData> ReadRows(GrainId grainId, CancellationToken cancellationToken) =>
        ReadAsync([$"{PrefixOf(grainId)}{grainId}/"], row => row.GrainId == grainId, cancellationToken);

    public Task<ReminderTableData> ReadRows(uint begin, uint end) => ReadRows(begin, end, CancellationToken.None);

    /// <summary>Returns the reminders that the silo must schedule for a range. A stopping silo has none.</summary>
    /// <remarks>
    /// Orleans reads its ranges again after every membership change, even while it stops. If all silos stop together, no shard answers: the
    /// reads would delay the shutdown until they time out, and Orleans would log each failure as an error.
    /// </remarks>
    public async Task<ReminderTableData> ReadRows(uint begin, uint end, CancellationToken cancellationToken)
    {
        if (shutdown.SiloStopping.IsCancellationRequested || IsRestoring)
            return new ReminderTableData();
        IRingRange range = RangeFactory.CreateRange(begin, end);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, shutdown.SiloStopping);
        try
        {
            return await ReadAsync(PrefixesOf(begin, end), row => range.InRange(row.GrainId), either.Token).ConfigureAwait(false);
        }
        catch (Exception ended) when (shutdown.SiloStopping.IsCancellationRequested && ended is OperationCanceledException or GridException)
        {
            return new ReminderTableData();
        }
    }

    public Task<string?> UpsertRow(ReminderEntry entry) => UpsertRow(entry, CancellationToken.None);

    public async Task<string?> UpsertRow(ReminderEntry entry, CancellationToken cancellationToken)
    {
        string key = KeyOf(entry.GrainId, entry.ReminderName), value = $"{entry.StartAt:O} {entry.Period:c}";
        SetResult written = await _rows.SetAsync(key, value, cancellationToken: cancellationToken).ConfigureAwait(false);
        return EntryNames.TagOf(written.Version);
    }

    public Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag) =>
        RemoveRow(grainId, reminderName, eTag, CancellationToken.None);

    public async Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag, CancellationToken cancellationToken) =>
        EntryNames.TryReadTag(eTag, out ulong version)
        && await _rows.DeleteIfVersionAsync(KeyOf(grainId, reminderName), version, default, cancellationToken).ConfigureAwait(false);

    public Task TestOnlyClearTable() => TestOnlyClearTable(CancellationToken.None);

    public Task TestOnlyClearTable(CancellationToken cancellationToken) => _rows.ClearAsync(default, cancellationToken).AsTask();

    /// <summary>
    /// Returns the key prefixes of the grains in the range (begin, end], which can wrap around. Equal bounds select all hashes.
    /// </summary>
    internal static List<string> PrefixesOf(uint begin, uint end)
    {
        if (begin == end || unchecked(end - begin) >= LargeRange)
            return [""];
        List<string> prefixes = [];
        byte first = FirstByteOf(begin);
        while (first != FirstByteOf(end))
            prefixes.Add(PrefixOf(first++));
        prefixes.Add(PrefixOf(first));
        return prefixes;
    }

    private static byte FirstByteOf(uint hash) => (byte)(hash >> 24);

    private static string PrefixOf(byte first) => "{" + first.ToString("X2", CultureInfo.InvariantCulture) + "}";

    private static string PrefixOf(GrainId grain) => PrefixOf(FirstByteOf(grain.GetUniformHashCode()));

    private static string KeyOf(GrainId grain, string name) => PrefixOf(grain) + EntryNames.KeyOf(grain, name);

    private static ReminderEntry Read(string key, string value, ulong version)
    {
        (GrainId grain, string name) = EntryNames.Read(key[(key.IndexOf('}') + 1)..]);
        int space = value.IndexOf(' ');
        return new ReminderEntry
        {
            GrainId = grain,
            ReminderName = name,
            StartAt = DateTime.ParseExact(value[..space], "O", CultureInfo.InvariantCulture, DateTimeStyles.RoundtripKind),
            Period = TimeSpan.ParseExact(value[(space + 1)..], "c", CultureInfo.InvariantCulture),
            ETag = EntryNames.TagOf(version),
        };
    }

    private async Task<ReminderTableData> ReadAsync(List<string> prefixes, Func<ReminderEntry, bool> isWanted, CancellationToken token)
    {
        List<ReminderEntry> found = [];
        foreach (string prefix in prefixes)
        {
            ScanOptions scan = new() { Prefix = Encoding.UTF8.GetBytes(prefix) };
            await foreach (ScanEntry<string, string> row in _rows.ScanAsync(scan, ScanCall, token).ConfigureAwait(false))
            {
                ReminderEntry entry = Read(row.Key, row.Value!, row.Version);
                if (isWanted(entry))
                    found.Add(entry);
            }
        }

        return new ReminderTableData(found);
    }
}
