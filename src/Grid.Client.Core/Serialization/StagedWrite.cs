using System.Buffers;

namespace Grid.Client.Serialization;

/// <summary>The bytes of one value, which can be inspected or discarded before they are final. A scratch buffer needs no copy.</summary>
internal readonly ref struct StagedWrite
{
    private readonly IBufferWriter<byte> _destination;
    private readonly int _start;

    public StagedWrite(IBufferWriter<byte> destination)
    {
        _destination = destination;
        Writer = destination as ScratchWriter ?? ScratchWriter.Take();
        _start = Writer.Length;
    }

    public ScratchWriter Writer { get; }

    public ReadOnlySpan<byte> Bytes => Writer.Memory.Span[_start..];

    public void Discard() => Writer.Truncate(_start);

    public void Commit()
    {
        if (Writer != _destination)
            _destination.Write(Bytes);
    }

    public void Dispose()
    {
        if (Writer != _destination)
            Writer.Return();
    }
}
