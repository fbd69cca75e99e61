using System.Runtime.CompilerServices;
using Grid.Client.Stores;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Session;
using Orleans.Serialization.WireProtocol;

namespace Grid.Silo.Stores;

/// <summary>Reads the fields of values in the Orleans format without their class, which skips those that it lacks. Thread-safe.</summary>
internal sealed class OrleansFields(IServiceProvider services) : IOrleansFields
{
    /// <summary>The host of an in-process grid need not have the services of Orleans.</summary>
    private SerializerSessionPool Sessions => field ??= services.GetService<SerializerSessionPool>()
        ?? new ServiceCollection().AddSerializer().BuildServiceProvider().GetRequiredService<SerializerSessionPool>();

    public bool HasMoreThan(byte[] value, byte[] other) => Parse(value).HasMoreThan(Parse(other));

    public bool ChangesMoreThan(byte[] value, byte[] kept, byte[]? original) =>
        Parse(value).ChangesMoreThan(Parse(kept), original is null ? OrleansField.Null : Parse(original));

    private OrleansField Parse(byte[] value)
    {
        using SerializerSession session = Sessions.GetSession();
        var reader = Reader.Create(value, session);
        return Read(ref reader, reader.ReadFieldHeader(), earlier: [OrleansField.Null]);
    }

    /// <param name="reader">The reader, after the header.</param>
    /// <param name="header">The field's header.</param>
    /// <param name="earlier">The fields by the numbers that references use. One that is still being read counts as null.</param>
    private static OrleansField Read<TInput>(ref Reader<TInput> reader, Field header, List<OrleansField> earlier)
    {
        RuntimeHelpers.EnsureSufficientExecutionStack();
        int number = earlier.Count;
        earlier.Add(OrleansField.Null);
        return earlier[number] = header.WireType switch
        {
            WireType.Reference => earlier[(int)reader.ReadVarUInt32()],
            WireType.VarInt => new OrleansField(BitConverter.GetBytes(reader.ReadVarUInt64())),
            WireType.Fixed32 => new OrleansField(reader.ReadBytes(sizeof(int))),
            WireType.Fixed64 => new OrleansField(reader.ReadBytes(sizeof(long))),
            WireType.LengthPrefixed => new OrleansField(reader.ReadBytes(reader.ReadVarUInt32())),
            _ => ReadObject(ref reader, earlier),
        };
    }

    private static OrleansField ReadObject<TInput>(ref Reader<TInput> reader, List<OrleansField> earlier)
    {
        Dictionary<FieldPosition, OrleansField> members = [];
        FieldPosition position = default;
        for (Field header = reader.ReadFieldHeader(); !header.IsEndObject; header = reader.ReadFieldHeader())
        {
            position = header.IsEndBaseFields ? new FieldPosition(position.Level + 1, 0, 0)
                : header.FieldIdDelta == 0 ? position with { Index = position.Index + 1 }
                : new FieldPosition(position.Level, position.Id + header.FieldIdDelta, 0);
            if (!header.IsEndBaseFields)
                members.Add(position, Read(ref reader, header, earlier));
        }

        return new OrleansField(members);
    }
}
