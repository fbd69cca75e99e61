using System.Runtime.CompilerServices;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Vcs;
using Grid.Replication.Links;
using Grid.Replication.Regions;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>Calls an <see cref="IRegionReaderGrain"/>. One call at a time.</summary>
internal sealed class ShardReader(RegionCluster cluster, IRegionReaderGrain grain, ICopyReaderGrain lifetime, string silo) : IDisposable
{
    /// <summary>The limit on a decompressed delivery or piece. It allows a full one and the largest mutation.</summary>
    public const int MaxItemBytes = 256 << 20;

    private CommandUnpacker? _unpacker;

    /// <summary>The compressed size of the entries that were received.</summary>
    public long ReceivedBytes { get; private set; }

    /// <summary>Returns the ranges whose digests differ between two readers.</summary>
    public static async Task<bool[]> CompareAsync(ShardReader left, ShardReader right, RangePage page, CancellationToken cancellation)
    {
        ulong[][] digests = await Task.WhenAll(left.DigestAsync(page, cancellation), right.DigestAsync(page, cancellation));
        return [.. digests[0].Zip(digests[1], static (one, other) => one != other)];
    }

    public Task<OpenedSnapshot> OpenAsync(string[] keyspaces, ulong salt, CancellationToken cancellation) =>
        cluster.WaitAsync(grain.OpenSnapshotAsync(keyspaces, salt), cancellation, silo);

    public async Task<EntryPrint[]> ListAsync(RangePage page, bool[] selected, CancellationToken cancellation) =>
    [
        .. (await cluster.WaitAsync(grain.ListRangesAsync(page.ToCall(), selected), cancellation, silo))
            .Select(static entry => new EntryPrint(entry.Key, entry.Version, entry.Fingerprint)),
    ];

    /// <summary>Returns the decompressed pieces of <see cref="ContentReader.Send"/>. The next piece travels while the caller applies one.</summary>
    public async IAsyncEnumerable<ContentPiece> ReceiveAsync(
        RangePage page, bool[] selected, ulong[] known, [EnumeratorCancellation] CancellationToken cancellation)
    {
        for (Task<ContentPiece>? next = grain.SendRangesAsync(page.ToCall(), selected, known); next is not null;)
        {
            ContentPiece piece = await cluster.WaitAsync(next, cancellation, silo);
            next = piece.Unknown is null ? grain.NextRangesAsync() : null;
            next?.Ignore();
            ReceivedBytes += piece.Changes.Length;
            _unpacker ??= new CommandUnpacker(MaxItemBytes, VcsCodec.Zstd);
            yield return piece.Changes.Length == 0 ? piece : piece with { Changes = _unpacker.Unpack(piece.Changes).ToArray() };
        }
    }

    /// <summary>Releases the snapshot. If the message is lost, the grain ends after a minute.</summary>
    public void Dispose()
    {
        lifetime.AbandonAsync().Ignore();
        _unpacker?.Dispose();
    }

    private Task<ulong[]> DigestAsync(RangePage page, CancellationToken cancellation) =>
        cluster.WaitAsync(grain.DigestRangesAsync(page.ToCall()), cancellation, silo);
}
