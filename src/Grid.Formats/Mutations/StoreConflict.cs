using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Mutations;

/// <summary>The entry of the staging keyspace with an unsaved value that has lost to another writer.</summary>
/// <remarks>The key is <c>store-conflict:[keyspace] [mark id]</c>, and the value <c>[since varint] [key] [error] [value]</c>.</remarks>
/// <param name="SinceMs">The time of the first unsaved write, on the clock that stored expiries use.</param>
/// <param name="Key">The key of the entry.</param>
/// <param name="Error">The store's error.</param>
internal sealed record StoreConflict(long SinceMs, byte[] Key, string Error)
{
    /// <summary>Returns the start of a keyspace's keys. It ends with a space, because a name can contain colons.</summary>
    public static byte[] PrefixOf(string keyspace) => Encoding.UTF8.GetBytes($"store-conflict:{keyspace} ");

    public static byte[] KeyOf(string keyspace, ulong markId) => [.. PrefixOf(keyspace), .. Encoding.UTF8.GetBytes($"{markId:x}")];

    /// <exception cref="MalformedException">The record is corrupt.</exception>
    public static StoreConflict Read(ReadOnlySpan<byte> record, out ReadOnlySpan<byte> value)
    {
        SpanReader reader = new(record);
        StoreConflict conflict = new(reader.ReadVarLong(), reader.ReadBytes().ToArray(), Encoding.UTF8.GetString(reader.ReadBytes()));
        value = reader.ReadBytes();
        return conflict;
    }

    public void Write(PooledBuffer record, ReadOnlySpan<byte> value)
    {
        record.WriteVarLong(SinceMs);
        record.WriteBytes(Key);
        record.WriteBytes(Encoding.UTF8.GetBytes(Error));
        record.WriteBytes(value);
    }
}
