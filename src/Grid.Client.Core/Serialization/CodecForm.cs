using System.Buffers;
using System.Collections.Concurrent;
using Grid.Client.Serialization.Binary;
using Grid.Client.Serialization.RoundTrips;

namespace Grid.Client.Serialization;

/// <summary>Encodes a type with its Orleans codec. Also reads JSON, for values stored before the type had a codec.</summary>
/// <remarks>
/// Orleans has a codec for every abstract type and for some collections of any type, whether or not it can write their instances. The
/// values that it cannot write are JSON.
/// </remarks>
internal sealed class CodecForm<T>(BinaryCodec<T> codec) : Form<T>
{
    private readonly Lazy<JsonForm<T>> _json = new();
    private readonly ConcurrentDictionary<Type, bool> _plainTypes = new();
    private readonly bool _mayBeJson = JsonChoice.IsOpen(typeof(T)) || JsonChoice.IsPlain(typeof(T), codec.HasCodec);

    public BinaryCodec<T> Codec => codec;

    /// <summary>Whether the declared type selects JSON, even for null and for an empty collection.</summary>
    public bool IsJson { get; private init; }

    /// <summary>A key keeps the format that its instance selects, because its bytes must never change.</summary>
    public override Form<T> Values =>
        field ??= JsonChoice.IsPlain(typeof(T), codec.HasCodec) ? new CodecForm<T>(codec) { IsJson = true } : this;

    public override RoundTripCheck? CheckOf(ReadOnlySpan<byte> written) =>
        DefaultGridSerializer.IsOrleans(written) ? codec.Check : _json.Value.CheckOf(written);

    public override void Write(T value, IBufferWriter<byte> destination)
    {
        if (!_mayBeJson)
        {
            codec.Write(value, destination);
            return;
        }

        // A derived type with a codec of its own keeps it, because JSON may not have its members.
        using StagedWrite staged = new(destination);
        if (IsJson && (value is null || IsPlain(value.GetType())))
            WriteJson(value, staged);
        else if (!TryWriteBinary(value, staged))
            _json.Value.Write(value, staged.Writer);
        staged.Commit();
    }

    public override T Read(ReadOnlySpan<byte> source) => source.IsEmpty || (DefaultGridSerializer.IsOrleans(source) && !IsCounter(source))
        ? codec.Read(source)
        : _json.Value.Read(source);

    /// <summary>An increment writes decimal text, whose digits 0 and 8 look like an Orleans header, but not a number's.</summary>
    private static bool IsCounter(ReadOnlySpan<byte> source) => source[0] is (byte)'0' or (byte)'8' && NumberType<T>.Instance is not null;

    private bool IsPlain(Type type) => _plainTypes.GetOrAdd(type, static (type, own) => JsonChoice.IsPlain(type, own.HasCodec), codec);

    private void WriteJson(T value, StagedWrite staged)
    {
        try
        {
            _json.Value.Write(value, staged.Writer);
        }
        catch (NotSupportedException)
        {
            staged.Discard();
            if (!TryWriteBinary(value, staged))
                throw;
        }
    }

    private bool TryWriteBinary(T value, StagedWrite staged)
    {
        if (codec.TryWrite(value, staged.Writer))
            return true;
        staged.Discard();
        return false;
    }
}
