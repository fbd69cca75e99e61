using Grid.Formats.Buffers;
using Grid.Formats.Vcs;
using Grid.Node.Copies;
using Grid.Node.FullSync;
using Grid.Node.Settings;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Regions;
using Grid.Replication.Time;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>Reads a snapshot of a primary for an <see cref="IRegionReaderGrain"/>. One call at a time.</summary>
internal sealed class RangeReader(CopyHost host, int shard, INodeSettings settings, SyncServices syncs, TimeProvider time) : IDisposable
{
    private const int PieceBytes = 2 << 20;

    private static readonly TimeSpan RatePeriod = TimeSpan.FromSeconds(1);

    private readonly ReusableBuffer _changes = new();
    private CommandPacker? _packer;
    private CopyReading? _reading;
    private ContentReader? _reader;
    private (IEnumerator<bool> Steps, HashSet<ulong> Known)? _sending;

    private CopyReading Reading => _reading ?? throw new InvalidOperationException($"The read of shard {shard} has ended. Start it again.");

    public async Task<OpenedSnapshot> OpenSnapshotAsync(string[] keyspaces, ulong salt)
    {
        _reading?.Dispose();
        _reading = new CopyReading(host, shard, () => settings.Current.MaxScanKeptBytes);
        return await _reading.BeginAsync(copy => Open(copy, keyspaces, salt));
    }

    public async Task<ulong[]> DigestRangesAsync(PageCall page)
    {
        ulong[] digests = new ulong[page.ToPage().Count];
        await Reading.RunAsync(_reader!.Digest(page.ToPage(), digests).GetEnumerator().MoveNext);
        return digests;
    }

    public async Task<(byte[] Key, ulong Version, ulong Fingerprint)[]> ListRangesAsync(PageCall page, bool[] selected)
    {
        List<EntryPrint> entries = [];
        await Reading.RunAsync(_reader!.List(page.ToPage(), selected, entries).GetEnumerator().MoveNext);
        return [.. entries.Select(static entry => (entry.Key, entry.Version, entry.Fingerprint))];
    }

    public Task<ContentPiece> SendRangesAsync(PageCall page, bool[] selected, ulong[] known)
    {
        Reading.Check();
        HashSet<ulong> unmatched = [.. known];
        _changes.Clear();
        _sending = (_reader!.Send(page.ToPage(), selected, unmatched, _changes.Buffer).GetEnumerator(), unmatched);
        return NextRangesAsync();
    }

    public async Task<ContentPiece> NextRangesAsync()
    {
        (IEnumerator<bool> steps, HashSet<ulong> unmatched) =
            _sending ?? throw new InvalidOperationException($"No ranges of shard {shard} are being sent.");
        bool isDone = false;
        await Reading.RunAsync(() =>
        {
            isDone = !steps.MoveNext();
            return !isDone && _changes.Buffer.Length < PieceBytes;
        });
        byte[] packed = _changes.Buffer.Length == 0 ? [] : await syncs.Threads.RunAsync(() => Task.FromResult(Pack()));
        await syncs.RateLimiter.WaitAsync(packed.Length, RatePeriod, static () => { }, default);
        return new ContentPiece(packed, isDone ? [.. unmatched] : null);
    }

    /// <exception cref="InvalidOperationException">The read cannot continue.</exception>
    public void Check() => _reading?.Check();

    public void Dispose()
    {
        _reading?.Dispose();
        _packer?.Dispose();
        _changes.Clear(isReused: false);
    }

    private OpenedSnapshot Open(ShardCopy copy, string[] keyspaces, ulong salt)
    {
        Instant now = time.Now;
        if (host.Find(shard) is not { } hosted || PrimaryLogs.LeaseHolderOf(hosted, now) is not { } primary)
            throw new InvalidOperationException($"Shard {shard} has moved to another primary.");

        copy.IsExported = true;
        _reader = ContentReader.Of(copy.Store, Reading.Scan(copy), salt);
        _sending = null;
        return new OpenedSnapshot(
            primary.Record.Mark,
            copy.IssuePosition(copy.Applied).Version,
            now.ToWall(now.UnixMs),
            [.. keyspaces.Select(name => copy.Store.Find(name)?.Entries ?? 0)]);
    }

    private byte[] Pack()
    {
        PooledBuffer buffer = PooledBuffer.Rent(_changes.Buffer.Length / 2);
        (_packer ??= new CommandPacker(checksums: true) { Codec = VcsCodec.Zstd }).Pack(_changes.Buffer.Span, buffer);
        _changes.Buffer.Truncate(0);
        byte[] packed = buffer.Span.ToArray();
        buffer.Release();
        return packed;
    }
}
