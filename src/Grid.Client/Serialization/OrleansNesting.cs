using System.Buffers;
using System.Runtime.CompilerServices;
using Orleans.Serialization;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Session;
using Orleans.Serialization.WireProtocol;

namespace Grid.Client.Serialization;

/// <summary>Calls Orleans' serializer so that a deeply nested value causes an exception. The serializer recurses without a limit.</summary>
/// <remarks>The limit is the thread's stack and not a number, so that every stored value stays readable on a large enough stack.</remarks>
internal static class OrleansNesting
{
    /// <summary>Each level takes at least one byte, and this many levels fit into the stack space that the runtime guarantees.</summary>
    private const int SafeLevels = 256;

    /// <summary>More than the codecs need for one level, also before the JIT compiler has optimized them.</summary>
    private const int StackBytesPerLevel = 1024;

    [ThreadStatic]
    private static CheckingWriter? _writer;

    /// <exception cref="NotSupportedException">The value is nested too deeply.</exception>
    public static void Write<T>(Serializer<T> serializer, T value, IBufferWriter<byte> destination)
    {
        // A codec can serialize a part of its value with Grid.
        CheckingWriter writer = _writer ??= new CheckingWriter();
        IBufferWriter<byte>? outer = writer.Destination;
        writer.Destination = destination;
        try
        {
            serializer.Serialize(value, writer);
        }
        finally
        {
            writer.Destination = outer;
        }
    }

    /// <exception cref="NotSupportedException">The value is nested too deeply.</exception>
    public static T Read<T>(Serializer<T> serializer, ReadOnlySpan<byte> source, SerializerSessionPool sessions)
    {
        if (source.Length > SafeLevels && DepthOf(source, sessions) is > SafeLevels and var depth && !HasStackFor(depth))
            throw TooDeep();
        return serializer.Deserialize(source)!;
    }

    private static NotSupportedException TooDeep() => new(
        "the value is nested too deeply for the stack of this thread. Store a long chain of objects as a list, or use a thread with a " +
        "larger stack.");

    private static int DepthOf(ReadOnlySpan<byte> source, SerializerSessionPool sessions)
    {
        using SerializerSession session = sessions.GetSession();
        Reader<SpanReaderInput> reader = Reader.Create(source, session);
        int depth = 0;
        int deepest = 0;
        try
        {
            do
            {
                Field field = reader.ReadFieldHeader();
                if (field.WireType == WireType.TagDelimited)
                    deepest = Math.Max(deepest, ++depth);
                else if (field.IsEndObject)
                    depth--;
                else if (!field.IsEndBaseFields)
                    reader.SkipField(field);
            }
            while (depth > 0);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            // The codecs report invalid bytes, but only after they have descended to them.
        }

        return deepest;
    }

    [MethodImpl(MethodImplOptions.NoInlining | MethodImplOptions.NoOptimization)]
    private static bool HasStackFor(int levels)
    {
        Span<byte> reserved = stackalloc byte[StackBytesPerLevel];
        reserved.Clear();
        return levels == 0 || (RuntimeHelpers.TryEnsureSufficientExecutionStack() && HasStackFor(levels - 1));
    }

    /// <summary>Provides small buffers, so that the serializer asks for the next one before it can exhaust the stack.</summary>
    private sealed class CheckingWriter : IBufferWriter<byte>
    {
        public IBufferWriter<byte>? Destination { get; set; }

        public void Advance(int count) => Destination!.Advance(count);

        public Memory<byte> GetMemory(int sizeHint = 0)
        {
            int length = LengthFor(sizeHint);
            return Destination!.GetMemory(length)[..length];
        }

        public Span<byte> GetSpan(int sizeHint = 0)
        {
            int length = LengthFor(sizeHint);
            return Destination!.GetSpan(length)[..length];
        }

        private static int LengthFor(int sizeHint) =>
            RuntimeHelpers.TryEnsureSufficientExecutionStack() ? Math.Max(sizeHint, SafeLevels) : throw TooDeep();
    }
}
