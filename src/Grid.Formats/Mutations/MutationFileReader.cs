using System.Buffers.Binary;
using System.IO.Hashing;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Vcs;

namespace Grid.Formats.Mutations;

/// <summary>Receives a mutation and its position. The spans are valid only during the call.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public delegate void OnFileMutation(in Mutation mutation, LogPosition at);

/// <summary>Incrementally reads a mutation file, either plain or in a VCS frame.</summary>
/// <remarks>
/// The file is verified only when <see cref="Complete"/> returns. After an error, discard all mutations received. Every format error is a
/// <see cref="PayloadException"/>. Not thread-safe.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MutationFileReader : IDisposable
{
    private const int RunBytesMax = 128 << 20;

    private readonly OnFileMutation _onMutation;
    private readonly VcsFrameReader _frame = new(VcsStreamKind.Commands);
    private readonly XxHash3 _checksum = new();
    private byte[] _bytes = BytePool.Instance.Rent(64 << 10);
    private int _from;
    private int _to;
    private long _read;
    private bool _ended;

    /// <summary>Creates a reader that passes each mutation to <paramref name="onMutation"/>, in order.</summary>
    public MutationFileReader(OnFileMutation onMutation)
    {
        ArgumentNullException.ThrowIfNull(onMutation);
        _onMutation = onMutation;
    }

    /// <summary>The file header, or null until it has been read.</summary>
    public MutationFileHead? Head { get; private set; }

    /// <summary>The position of the last mutation read, or the header's position before the first one.</summary>
    public LogPosition Position { get; private set; }

    /// <summary>Processes the next piece of the file.</summary>
    /// <exception cref="PayloadException">The file cannot be read.</exception>
    public void Feed(ReadOnlySpan<byte> input)
    {
        VcsReadStatus status;
        while ((status = _frame.Read(ref input, out ReadOnlySpan<byte> raw)) == VcsReadStatus.Produced)
        {
            Keep(raw);
            while (TryTake())
            {
            }
        }

        if (status == VcsReadStatus.FrameEnd)
            _frame.ValidateEnd(input);
    }

    /// <summary>Signals the end of the input.</summary>
    /// <exception cref="PayloadException">The file is incomplete.</exception>
    public void Complete()
    {
        _frame.ValidateEnd([]);
        if (!_ended)
            throw Error(PayloadFault.Truncated, "the file ends before its end mark");
    }

    /// <summary>Returns the buffers to the pool.</summary>
    public void Dispose()
    {
        _frame.Dispose();
        BytePool.Instance.Return(_bytes);
        _bytes = [];
        _from = _to = 0;
    }

    private void Keep(ReadOnlySpan<byte> raw)
    {
        int left = _to - _from;
        if (_to + raw.Length > _bytes.Length)
        {
            byte[] next = left + raw.Length > _bytes.Length ? BytePool.Instance.Rent(2 * (left + raw.Length)) : _bytes;
            _bytes.AsSpan(_from, left).CopyTo(next);
            if (next != _bytes)
                BytePool.Instance.Return(_bytes);
            (_bytes, _from, _to) = (next, 0, left);
        }

        raw.CopyTo(_bytes.AsSpan(_to));
        _to += raw.Length;
    }

    /// <summary>Consumes the next element if it is complete.</summary>
    private bool TryTake()
    {
        ReadOnlySpan<byte> bytes = _bytes.AsSpan(_from, _to - _from);
        if (_ended && bytes.Length > 0)
            throw Error(PayloadFault.Corrupt, "data follows the end mark");
        if (bytes.Length < (Head is not null ? MutationFileWriter.RunHeadLength : MutationFileHead.Length))
            return false;
        if (Head is null)
        {
            MutationFileHead head = MutationFileHead.Read(bytes);
            (Head, Position) = (head, head.After);
            Take(MutationFileHead.Length);
            return true;
        }

        long epoch = BinaryPrimitives.ReadInt64LittleEndian(bytes);
        int count = BinaryPrimitives.ReadInt32LittleEndian(bytes[8..]);
        int length = BinaryPrimitives.ReadInt32LittleEndian(bytes[12..]);
        bool isEnd = epoch == 0;
        if (isEnd ? count != 0 || length != sizeof(ulong) : epoch < Position.Epoch || count <= 0 || length < count || length > RunBytesMax)
            throw Error(PayloadFault.Corrupt, $"{count} mutations of epoch {epoch} in {length} bytes cannot follow {Position}");
        if (bytes.Length < MutationFileWriter.RunHeadLength + length)
            return false;
        Take(MutationFileWriter.RunHeadLength);
        if (isEnd)
            End(bytes[MutationFileWriter.RunHeadLength..]);
        else
            Report(epoch, count, bytes.Slice(MutationFileWriter.RunHeadLength, length));
        Take(length);
        return true;
    }

    private void Report(long epoch, int count, ReadOnlySpan<byte> run)
    {
        for (int i = 0; i < count; i++)
        {
            Mutation mutation = ReadMutation(run);
            run = run[mutation.Length..];
            Position = new LogPosition(epoch, Position.Offset + 1);
            _onMutation(mutation, Position);
        }

        if (run.Length > 0)
            throw Error(PayloadFault.Corrupt, $"{run.Length} bytes follow {count} mutations");
    }

    private Mutation ReadMutation(ReadOnlySpan<byte> run)
    {
        try
        {
            return Mutation.Read(run);
        }
        catch (MalformedException malformed)
        {
            throw Error(PayloadFault.Corrupt, malformed.Message);
        }
    }

    private void End(ReadOnlySpan<byte> checksum)
    {
        if (BinaryPrimitives.ReadUInt64LittleEndian(checksum) != _checksum.GetCurrentHashAsUInt64())
            throw Error(PayloadFault.Corrupt, "checksum mismatch");
        _ended = true;
    }

    private void Take(int count)
    {
        _checksum.Append(_bytes.AsSpan(_from, count));
        _from += count;
        _read += count;
    }

    private MutationFileException Error(PayloadFault fault, string detail) => new(fault, detail, _read);
}
