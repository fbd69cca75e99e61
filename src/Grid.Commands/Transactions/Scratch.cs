using Grid.Formats.Buffers;

namespace Grid.Commands.Transactions;

/// <summary>Working memory for command handlers. Each method invalidates its previous result, and so can a nested command.</summary>
internal sealed class Scratch
{
    private const int MaxRetainedElements = 2048;

    private readonly ReusableBuffer _bytes = new();
    private readonly ReusableBuffer _key = new();
    private readonly PooledList<long> _ranks = new();
    private readonly PooledList<(int Start, int Length)> _argumentRanges = new();
    private readonly PooledList<int> _commandStarts = new();
    private NewKeys? _newKeys;

    /// <summary>Returns an empty buffer.</summary>
    public PooledBuffer Buffer()
    {
        _bytes.Buffer.Truncate(0);
        return _bytes.Buffer;
    }

    /// <summary>Returns bytes that are all <paramref name="value"/>. It uses the memory of <see cref="Buffer"/>.</summary>
    public Span<byte> Filled(int length, byte value)
    {
        Span<byte> bytes = Buffer().GetSpan(length)[..length];
        bytes.Fill(value);
        return bytes;
    }

    /// <summary>Returns at least <paramref name="length"/> bytes in which to build a key.</summary>
    public Span<byte> Key(int length) => _key.Buffer.GetSpan(length);

    /// <summary>Returns an empty list.</summary>
    public PooledList<long> Ranks()
    {
        _ranks.Clear();
        return _ranks;
    }

    /// <summary>Splits the sequence of a call. Its commands don't invalidate it.</summary>
    public CommandSequence Sequence(ReadOnlySpan<byte> encoded)
    {
        _argumentRanges.Clear();
        _commandStarts.Clear();
        return new CommandSequence(encoded, _argumentRanges, _commandStarts);
    }

    /// <summary>Returns the sorter for a command with <paramref name="count"/> keys, or null if they are too few to gain from it.</summary>
    public NewKeys? NewKeys(int count) => count < Transactions.NewKeys.MinKeys ? null : _newKeys ??= new NewKeys();

    /// <summary>Releases memory that a large command used.</summary>
    public void Trim()
    {
        _bytes.Clear();
        _key.Clear();
        _ranks.Release();
        _argumentRanges.Release();
        _commandStarts.Release();
        if (_newKeys?.Capacity > MaxRetainedElements)
            _newKeys = null;
    }
}
