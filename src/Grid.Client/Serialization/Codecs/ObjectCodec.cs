using System.Buffers;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.GeneratedCodeHelpers;
using Orleans.Serialization.WireProtocol;

namespace Grid.Client.Serialization.Codecs;

/// <summary>Serializes a type of Grid.Client.Core as a generated Orleans codec would. Not for use by applications.</summary>
/// <typeparam name="T">The type.</typeparam>
[EditorBrowsable(EditorBrowsableState.Never)]
public abstract class ObjectCodec<T> : IFieldCodec<T>
    where T : class
{
    private protected ObjectCodec(ObjectField[] fields) => Fields = fields;

    /// <summary>The fields that the type declares, by their ID.</summary>
    internal ObjectField[] Fields { get; }

    /// <summary>Orleans writes an exception again where it would refer to another object.</summary>
    private static bool HasIdentity { get; } = !typeof(T).IsAssignableTo(typeof(Exception));

    /// <inheritdoc/>
    public void WriteField<TBufferWriter>(
        ref Writer<TBufferWriter> writer, uint fieldIdDelta, [AllowNull] Type expectedType, [AllowNull] T value)
        where TBufferWriter : IBufferWriter<byte>
    {
        if (value is null)
        {
            ReferenceCodec.WriteNullReference(ref writer, fieldIdDelta);
            return;
        }

        if (value.GetType() != typeof(T))
        {
            writer.SerializeUnexpectedType(fieldIdDelta, expectedType, value);
            return;
        }

        if (!HasIdentity)
            ReferenceCodec.MarkValueField(writer.Session);
        else if (ReferenceCodec.TryWriteReferenceField(ref writer, fieldIdDelta, expectedType, value))
            return;
        writer.WriteStartObject(fieldIdDelta, expectedType, typeof(T));
        Serialize(ref writer, value);
        writer.WriteEndObject();
    }

    /// <inheritdoc/>
    [return: MaybeNull]
    public T ReadValue<TInput>(ref Reader<TInput> reader, Field field)
    {
        if (field.IsReference)
            return ReferenceCodec.ReadReference<T, TInput>(ref reader, field);
        field.EnsureWireTypeTagDelimited();
        if (!typeof(T).IsSealed && field.FieldType is { } type && type != typeof(T))
            return reader.DeserializeUnexpectedType<TInput, T>(ref field);
        T value = reader.Session.CodecProvider.GetActivator<T>().Create();
        if (HasIdentity)
            ReferenceCodec.RecordObject(reader.Session, value);
        else
            ReferenceCodec.MarkValueField(reader.Session);
        Deserialize(ref reader, value);
        return value;
    }

    /// <summary>Writes the fields of an object.</summary>
    public void Serialize<TBufferWriter>(ref Writer<TBufferWriter> writer, T value)
        where TBufferWriter : IBufferWriter<byte>
    {
        WriteBase(ref writer, value);
        writer.WriteEndBase();
        for (int id = 0; id < Fields.Length; id++)
            Fields[id].Write(ref writer, idDelta: id == 0 ? 0u : 1u, value);
    }

    /// <summary>Reads the fields of an object, and skips those of a later release.</summary>
    public void Deserialize<TInput>(ref Reader<TInput> reader, T value)
    {
        if (!ReadBase(ref reader, value))
            return;
        uint id = 0;
        for (Field header = reader.ReadFieldHeader(); !header.IsEndBaseOrEndObject; header = reader.ReadFieldHeader())
        {
            id += header.FieldIdDelta;
            if (id < Fields.Length)
                Fields[id].Read(ref reader, header, value);
            else
                reader.ConsumeUnknownField(header);
        }
    }

    private protected static ObjectField Field<TValue>(string property) => new ObjectField<TValue>(typeof(T), property);

    private protected abstract void WriteBase<TBufferWriter>(ref Writer<TBufferWriter> writer, T value)
        where TBufferWriter : IBufferWriter<byte>;

    /// <returns>Whether the type's own fields follow.</returns>
    private protected abstract bool ReadBase<TInput>(ref Reader<TInput> reader, T value);
}

/// <summary>Serializes a record of Grid.Client.Core. Not for use by applications.</summary>
/// <typeparam name="T">The record.</typeparam>
[EditorBrowsable(EditorBrowsableState.Never)]
public abstract class RecordCodec<T> : ObjectCodec<T>
    where T : class
{
    private protected RecordCodec(params ObjectField[] fields)
        : base(fields)
    {
    }

    /// <summary>The first section is for the parameters of a primary constructor that have no ID, so it is empty.</summary>
    private protected override void WriteBase<TBufferWriter>(ref Writer<TBufferWriter> writer, T value)
    {
    }

    private protected override bool ReadBase<TInput>(ref Reader<TInput> reader, T value)
    {
        Field header = reader.ReadFieldHeader();
        reader.ConsumeEndBaseOrEndObject(ref header);
        return header.IsEndBaseFields;
    }
}

/// <summary>Serializes an exception of Grid.Client.Core. Not for use by applications.</summary>
/// <typeparam name="T">The exception.</typeparam>
/// <typeparam name="TBase">Its base class.</typeparam>
[EditorBrowsable(EditorBrowsableState.Never)]
public abstract class ExceptionCodec<T, TBase> : ObjectCodec<T>
    where T : class, TBase
    where TBase : Exception
{
    private protected ExceptionCodec(params ObjectField[] fields)
        : base(fields)
    {
    }

    private protected override void WriteBase<TBufferWriter>(ref Writer<TBufferWriter> writer, T value) =>
        writer.Session.CodecProvider.GetBaseCodec<TBase>().Serialize(ref writer, value);

    private protected override bool ReadBase<TInput>(ref Reader<TInput> reader, T value)
    {
        reader.Session.CodecProvider.GetBaseCodec<TBase>().Deserialize(ref reader, value);
        return true;
    }
}
