using System.Buffers;
using System.Text;

namespace Grid.Formats.Aof;

/// <summary>A logged command: a name and arguments, as bytes. The reader owns it and reuses it for the next command.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class LoggedCommand
{
    /// <summary>The maximum number of stored arguments. Further arguments are only counted.</summary>
    internal const int ArgumentsKeptMax = 1 << 20;

    private const int LargestKept = 1 << 20;

    private readonly List<Argument> _arguments = [];
    private ArrayBufferWriter<byte> _bytes = new();

    /// <summary>The number of arguments, including the name. At least 1.</summary>
    public int Count { get; private set; }

    /// <summary>Whether all arguments were stored. An argument over the reader's limits is empty.</summary>
    public bool IsWhole { get; private set; } = true;

    /// <summary>The command name, in its original case.</summary>
    public string Name => Encoding.Latin1.GetString(this[0].Span);

    /// <summary>Gets an argument; index 0 is the name. An argument that was too long to store is empty.</summary>
    public ReadOnlyMemory<byte> this[int index] => index < _arguments.Count
        ? _bytes.WrittenMemory.Slice(_arguments[index].Start, _arguments[index].Kept)
        : default;

    /// <summary>Returns the argument's length in the file.</summary>
    public long LengthOf(int index) => index < _arguments.Count ? _arguments[index].Length : 0;

    /// <summary>Returns whether the argument was stored.</summary>
    public bool IsKept(int index) => index < _arguments.Count && _arguments[index].Kept == _arguments[index].Length;

    /// <summary>Returns a copy that remains valid after the next read.</summary>
    public LoggedCommand Copy()
    {
        LoggedCommand copy = new() { Count = Count, IsWhole = IsWhole };
        copy._arguments.AddRange(_arguments);
        copy._bytes.Write(_bytes.WrittenSpan);
        return copy;
    }

    internal int BytesKept => _bytes.WrittenCount;

    internal void Begin(int count)
    {
        Count = count;
        IsWhole = count <= ArgumentsKeptMax;
        _arguments.Clear();
        if (_bytes.Capacity > LargestKept)
            _bytes = new ArrayBufferWriter<byte>();
        else
            _bytes.ResetWrittenCount();
    }

    internal void BeginArgument(long length, bool keep)
    {
        IsWhole &= keep;
        if (_arguments.Count < ArgumentsKeptMax)
            _arguments.Add(new Argument(_bytes.WrittenCount, keep ? (int)length : 0, length));
    }

    internal void Append(ReadOnlySpan<byte> bytes) => _bytes.Write(bytes);

    private readonly record struct Argument(int Start, int Kept, long Length);
}
