using System.Buffers;
using System.Buffers.Binary;
using System.IO.Hashing;
using Grid.Formats.Snapshots;
using Grid.Formats.Vcs;

namespace Grid.Formats.Mutations;

/// <summary>
/// Writes a shard's mutations as a file, either plain or in a VCS frame. See src/docs/reference/formats.md for the layout.
/// </summary>
/// <remarks>
/// Call <see cref="Begin"/>, then <see cref="Write"/> for each run of one epoch, then <see cref="End"/>. Each call takes its own target, so
/// the file can be sent in pieces. Not thread-safe.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MutationFileWriter : IDisposable
{
    /// <summary>The size of the epoch, count and length that precede each run and the final checksum.</summary>
    internal const int RunHeadLength = 16;

    private readonly VcsFrameWriter? _frame;
    private readonly XxHash3 _checksum = new();

    /// <summary>Creates a writer for one file.</summary>
    /// <param name="codec">The compression codec.</param>
    public MutationFileWriter(SnapshotCodec codec)
    {
        if (codec != SnapshotCodec.None)
            _frame = new VcsFrameWriter(new ArrayBufferWriter<byte>(1), VcsStreamKind.Commands, codec == SnapshotCodec.Zstd ? VcsCodec.Zstd : VcsCodec.Lz4);
    }

    /// <summary>The number of mutations written.</summary>
    public long Count { get; private set; }

    /// <summary>Writes the file header.</summary>
    public void Begin(MutationFileHead head, IBufferWriter<byte> target)
    {
        Span<byte> bytes = stackalloc byte[MutationFileHead.Length];
        head.Write(bytes);
        Emit(bytes, target);
    }

    /// <summary>Writes the next run of mutations.</summary>
    /// <param name="epoch">The epoch of all mutations in the run.</param>
    /// <param name="count">The number of mutations, at least 1.</param>
    /// <param name="mutations">The mutations, in their log encoding.</param>
    /// <param name="target">The destination.</param>
    public void Write(long epoch, int count, ReadOnlySpan<byte> mutations, IBufferWriter<byte> target)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(epoch);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        EmitHead(epoch, count, mutations.Length, target);
        Emit(mutations, target);
        Count += count;
    }

    /// <summary>Writes the end mark and checksum.</summary>
    public void End(IBufferWriter<byte> target)
    {
        EmitHead(0, 0, sizeof(ulong), target);
        Span<byte> checksum = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(checksum, _checksum.GetCurrentHashAsUInt64());
        Emit(checksum, target);
        _frame?.Finish();
    }

    /// <summary>Releases the buffers.</summary>
    public void Dispose() => _frame?.Dispose();

    private void EmitHead(long epoch, int count, int length, IBufferWriter<byte> target)
    {
        Span<byte> head = stackalloc byte[RunHeadLength];
        BinaryPrimitives.WriteInt64LittleEndian(head, epoch);
        BinaryPrimitives.WriteInt32LittleEndian(head[8..], count);
        BinaryPrimitives.WriteInt32LittleEndian(head[12..], length);
        Emit(head, target);
    }

    private void Emit(ReadOnlySpan<byte> raw, IBufferWriter<byte> target)
    {
        _checksum.Append(raw);
        if (_frame is null)
        {
            target.Write(raw);
            return;
        }

        _frame.Redirect(target);
        _frame.Write(raw);
    }
}
