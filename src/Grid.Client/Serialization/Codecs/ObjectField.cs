using System.Buffers;
using System.Reflection;
using Grid.Client.Serialization.RoundTrips;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.WireProtocol;

namespace Grid.Client.Serialization.Codecs;

/// <summary>An auto-property that an <see cref="ObjectCodec{T}"/> serializes. Thread-safe.</summary>
internal abstract class ObjectField
{
    public abstract void Write<TBufferWriter>(ref Writer<TBufferWriter> writer, uint idDelta, object owner)
        where TBufferWriter : IBufferWriter<byte>;

    public abstract void Read<TInput>(ref Reader<TInput> reader, Field header, object owner);

    public abstract void Copy(object source, object target, CopyContext context);
}

/// <summary>Accesses the backing field, because some of the properties have no setter.</summary>
internal sealed class ObjectField<TValue>(Type type, string property) : ObjectField
{
    private readonly FieldInfo _field = type.GetField($"<{property}>k__BackingField", TypeFacts.Declared)
        ?? throw new MissingFieldException(type.Name, property);

    public override void Write<TBufferWriter>(ref Writer<TBufferWriter> writer, uint idDelta, object owner) =>
        writer.Session.CodecProvider.GetCodec<TValue>().WriteField(ref writer, idDelta, typeof(TValue), ValueOf(owner));

    public override void Read<TInput>(ref Reader<TInput> reader, Field header, object owner) =>
        _field.SetValue(owner, reader.Session.CodecProvider.GetCodec<TValue>().ReadValue(ref reader, header));

    public override void Copy(object source, object target, CopyContext context) =>
        _field.SetValue(target, context.DeepCopy(ValueOf(source)));

    private TValue ValueOf(object owner) => (TValue)_field.GetValue(owner)!;
}
