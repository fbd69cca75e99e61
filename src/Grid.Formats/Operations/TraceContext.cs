using System.Runtime.CompilerServices;

namespace Grid.Formats.Operations;

/// <summary>The W3C trace ID, span ID and flags of a batch's sender. They occupy the last 25 bytes of a traced batch.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public struct TraceContext
{
    /// <summary>The serialized size, in bytes.</summary>
    public const int Length = 25;

    private const int SpanAt = 16;
    private const int FlagsAt = 24;

    private Bytes _bytes;

    /// <summary>The trace ID.</summary>
    [System.Diagnostics.CodeAnalysis.UnscopedRef]
    public Span<byte> TraceId => ((Span<byte>)_bytes)[..SpanAt];

    /// <summary>The span ID.</summary>
    [System.Diagnostics.CodeAnalysis.UnscopedRef]
    public Span<byte> SpanId => ((Span<byte>)_bytes)[SpanAt..FlagsAt];

    /// <summary>W3C trace flags: 1 = sampled.</summary>
    public byte Flags
    {
        readonly get => _bytes[FlagsAt];
        set => _bytes[FlagsAt] = value;
    }

    /// <summary>Reads a context from exactly <see cref="Length"/> bytes.</summary>
    internal static TraceContext Read(ReadOnlySpan<byte> from)
    {
        TraceContext context = default;
        from.CopyTo(context._bytes);
        return context;
    }

    internal readonly void Write(Span<byte> to) => ((ReadOnlySpan<byte>)_bytes).CopyTo(to);

    [InlineArray(Length)]
    private struct Bytes
    {
        private byte _first;
    }
}
