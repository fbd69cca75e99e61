using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Session;
using Orleans.Serialization.WireProtocol;

namespace Grid.EntityFrameworkCore.Values;

/// <summary>Reads the fields of values in the Orleans format without their class, which skips those that it lacks. Thread-safe.</summary>
internal sealed class OrleansFields(IServiceProvider services)
{
    /// <summary>The host of an in-process grid need not have the services of Orleans.</summary>
    private SerializerSessionPool Sessions => field ??= services.GetService<SerializerSessionPool>()
        ?? new ServiceCollection().AddSerializer().BuildServiceProvider().GetRequiredService<SerializerSessionPool>();

    /// <summary>Returns the number of fields, at any depth, that are not zero, empty or a reference.</summary>
    public int CountSet(byte[] value)
    {
        using SerializerSession session = Sessions.GetSession();
        var reader = Reader.Create(value, session);
        int count = 0;
        while (reader.Position < value.Length)
            count += ReadIsSet(ref reader) ? 1 : 0;
        return count;
    }

    private static bool ReadIsSet<TInput>(ref Reader<TInput> reader)
    {
        WireType type = reader.ReadFieldHeader().Tag.WireType;
        return type switch
        {
            WireType.VarInt or WireType.Reference => reader.ReadVarUInt64() != 0 && type == WireType.VarInt,
            WireType.Fixed32 => reader.ReadUInt32() != 0,
            WireType.Fixed64 => reader.ReadUInt64() != 0,
            WireType.LengthPrefixed => reader.ReadBytes(reader.ReadVarUInt32()).AsSpan().ContainsAnyExcept((byte)0),
            _ => false,
        };
    }
}
