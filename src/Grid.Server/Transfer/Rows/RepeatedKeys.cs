using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace Grid.Server.Transfer.Rows;

/// <summary>Finds the rows that repeat a key, in constant memory.</summary>
/// <remarks>
/// A file holds the 128-bit hash and the line of each row. If it has too many different hashes for the memory, it is split by some bits
/// of the hash, which keeps equal keys together and in order.
/// </remarks>
/// <param name="policy">Selects the rows to skip.</param>
/// <param name="maxKeysInMemory">The number of hashes from which a file is split.</param>
internal sealed class RepeatedKeys(DuplicatePolicy policy, int maxKeysInMemory = 1 << 18) : IDisposable
{
    private const int SplitBits = 5;
    private const int Parts = 1 << SplitBits;

    private readonly Stream _rows = ScratchFile.Create();
    private readonly Dictionary<UInt128, long> _keptLines = [];

    /// <summary>Has one byte for each line, which is 1 if its row is skipped.</summary>
    private Stream? _skipped;

    /// <summary>The first row that repeats a key, or null. It is known after <see cref="Resolve(CancellationToken)"/>.</summary>
    public (long Line, long EarlierLine)? First { get; private set; }

    /// <summary>Adds the next row.</summary>
    public void Add(string key, long line) => Write(_rows, new Occurrence(XxHash128.HashToUInt128(MemoryMarshal.AsBytes(key.AsSpan())), line));

    /// <summary>Compares all rows, and returns the number of those that repeat a key.</summary>
    public long Resolve(CancellationToken cancellation) => Resolve(_rows, usedBits: 0, cancellation);

    public bool IsSkipped(long line)
    {
        if (_skipped is null)
            return false;
        if (_skipped.Position != line)
            _skipped.Position = line;
        return _skipped.ReadByte() == 1;
    }

    public void Dispose()
    {
        _rows.Dispose();
        _skipped?.Dispose();
    }

    private static void Write(Stream file, Occurrence row) => file.Write(MemoryMarshal.AsBytes(new ReadOnlySpan<Occurrence>(in row)));

    private static bool TryRead(Stream file, out Occurrence row)
    {
        row = default;
        Span<byte> bytes = MemoryMarshal.AsBytes(new Span<Occurrence>(ref row));
        return file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false) > 0;
    }

    private long Resolve(Stream file, int usedBits, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        _keptLines.Clear();
        file.Position = 0;
        long repeated = 0;
        while (TryRead(file, out Occurrence row))
        {
            if (!_keptLines.TryAdd(row.Hash, row.Line))
            {
                repeated++;
                Record(row);
            }
            else if (_keptLines.Count > maxKeysInMemory)
            {
                return Split(file, usedBits, cancellation);
            }
        }

        return repeated;
    }

    /// <summary>After a split, this runs again for the same row, with the same effect.</summary>
    private void Record(Occurrence row)
    {
        long earlier = _keptLines[row.Hash];
        if (First is not { } first || row.Line < first.Line)
            First = (row.Line, earlier);
        if (policy == DuplicatePolicy.Fail)
            return;
        if (policy == DuplicatePolicy.Last)
            _keptLines[row.Hash] = row.Line;
        _skipped ??= ScratchFile.Create();
        _skipped.Position = policy == DuplicatePolicy.Last ? earlier : row.Line;
        _skipped.WriteByte(1);
    }

    private long Split(Stream file, int usedBits, CancellationToken cancellation)
    {
        Stream?[] parts = new Stream?[Parts];
        try
        {
            file.Position = 0;
            while (TryRead(file, out Occurrence row))
                Write(parts[(int)((row.Hash >> usedBits) & (Parts - 1))] ??= ScratchFile.Create(), row);
            return parts.OfType<Stream>().Sum(part => Resolve(part, usedBits + SplitBits, cancellation));
        }
        finally
        {
            Array.ForEach(parts, static part => part?.Dispose());
        }
    }

    private readonly record struct Occurrence(UInt128 Hash, long Line);
}
