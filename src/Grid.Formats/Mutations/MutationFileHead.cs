using System.Buffers.Binary;

namespace Grid.Formats.Mutations;

/// <summary>The header of a mutation file, which holds the consecutive mutations of one shard after a given position.</summary>
/// <param name="Shard">The shard's number, 0 or more.</param>
/// <param name="Lineage">The lineage of the data.</param>
/// <param name="After">The position that the mutations follow.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct MutationFileHead(int Shard, Guid Lineage, LogPosition After)
{
    /// <summary>The serialized size, in bytes.</summary>
    internal const int Length = 48;

    /// <summary>The first bytes of the file. The last character is the format version.</summary>
    internal static ReadOnlySpan<byte> Magic => "GRIDMUT1"u8;

    internal void Write(Span<byte> target)
    {
        Magic.CopyTo(target);
        BinaryPrimitives.WriteInt64LittleEndian(target[8..], Shard);
        Lineage.TryWriteBytes(target[16..]);
        BinaryPrimitives.WriteInt64LittleEndian(target[32..], After.Epoch);
        BinaryPrimitives.WriteInt64LittleEndian(target[40..], After.Offset);
    }

    /// <exception cref="MutationFileException">The header is invalid or has an unknown version.</exception>
    internal static MutationFileHead Read(ReadOnlySpan<byte> source)
    {
        if (!source.StartsWith(Magic))
            throw new MutationFileException(PayloadFault.Incompatible, source.StartsWith(Magic[..^1]) ? $"format version '{(char)source[Magic.Length - 1]}' is not known" : "the file is not a mutation file", 0);
        long shard = BinaryPrimitives.ReadInt64LittleEndian(source[8..]);
        LogPosition after = new(BinaryPrimitives.ReadInt64LittleEndian(source[32..]), BinaryPrimitives.ReadInt64LittleEndian(source[40..]));
        if (shard is < 0 or > int.MaxValue || after.Epoch < 0 || after.Offset < 0)
            throw new MutationFileException(PayloadFault.Corrupt, $"invalid shard {shard} or position {after}", 8);
        return new MutationFileHead((int)shard, new Guid(source.Slice(16, 16)), after);
    }
}
