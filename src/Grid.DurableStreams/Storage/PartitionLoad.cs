using System.IO.Hashing;

namespace Grid.DurableStreams.Storage;

/// <summary>The state from which producers decide whether a partition accepts an event.</summary>
/// <param name="UnreadBytes">The size of the entries after the last checkpoint's watermark.</param>
/// <param name="Full">The streams that have used up their quota.</param>
internal sealed record PartitionLoad(long UnreadBytes, FullStreams Full);

/// <summary>The limits of a partition's backlogs.</summary>
/// <param name="StreamBytes"><see cref="DurableStreamOptions.MaxBacklogBytes"/>, or 0 if no owner has stored it.</param>
internal readonly record struct BacklogQuota(long StreamBytes)
{
    private const long MinSharedBytes = 128 << 20;

    /// <summary>The limit for the backlogs of all streams together.</summary>
    public double SharedBytes => Math.Max(MinSharedBytes, 2.0 * StreamBytes);

    /// <summary>Returns the highest ratio of a backlog to its limit.</summary>
    public double GetUsage(long unreadBytes, long[] backlogs) =>
        StreamBytes == 0 ? 0 : Math.Max((double)backlogs.Append(unreadBytes).Max() / StreamBytes, backlogs.Sum() / SharedBytes);
}

/// <summary>An immutable set of streams that have used up their quota, by <see cref="ProviderStore.HashOf"/>.</summary>
internal sealed class FullStreams
{
    private readonly long[] _hashes;

    public FullStreams(IEnumerable<long> hashes)
    {
        _hashes = [.. hashes.Order()];
        Digest = _hashes.Length == 0 ? 0 : (long)XxHash3.HashToUInt64(Encode());
    }

    public static FullStreams None { get; } = new([]);

    /// <summary>Identifies the contents, so that a producer reads the set only when it changes.</summary>
    public long Digest { get; }

    public static FullStreams Decode(byte[] bytes) =>
        new(RecordFormat.Decode(bytes, static reader => reader.ReadList(static reader => reader.ReadInt64())));

    public bool Contains(StreamId stream) => _hashes.Length > 0 && Array.BinarySearch(_hashes, ProviderStore.HashOf(stream)) >= 0;

    public byte[] Encode() =>
        RecordFormat.Encode(_hashes, static (writer, hashes) => writer.WriteList(hashes, static (writer, hash) => writer.Write(hash)));
}
