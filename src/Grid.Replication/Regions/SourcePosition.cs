using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Transactions;

namespace Grid.Replication.Regions;

/// <summary>A transaction that a shard of the source has prepared, and has not resolved at the follower's position.</summary>
/// <param name="Id">The transaction.</param>
/// <param name="Version">The version of the prepare record.</param>
/// <param name="IsApplied">Whether the follower has applied the changes ahead of the position, together with the home's decision.</param>
internal readonly record struct OpenPrepare(TransactionId Id, ulong Version, bool IsApplied);

/// <summary>How much of a source shard's log a follower's shard has. The follower stores it atomically with the data.</summary>
/// <param name="Mark">The source shard's lineage and branch, or 0 while the contents are being replaced.</param>
/// <param name="Version">The version of the last mutation.</param>
/// <param name="CompleteAtMs">A Unix time on the source's clock. The follower has every write that was committed before it.</param>
/// <param name="Open">The prepared transactions that change followed keyspaces.</param>
internal sealed record SourcePosition(long Mark, ulong Version, long CompleteAtMs, IReadOnlyList<OpenPrepare> Open)
{
    private const byte Format = 1;

    /// <summary>Whether the shard's contents correspond to the position.</summary>
    public bool IsValid => Mark != 0;

    /// <summary>Returns the position of a shard whose contents are being replaced.</summary>
    /// <param name="nonce">A random number, so that no two attempts have the same position.</param>
    public static SourcePosition Invalid(ulong nonce) => new(0, nonce, 0, []);

    /// <summary>Decodes a position. No bytes mean an invalid one.</summary>
    /// <exception cref="MalformedException">The position is incomplete, or a later release wrote it.</exception>
    public static SourcePosition Read(ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
            return Invalid(0);
        SpanReader reader = new(bytes);
        if (reader.ReadByte() != Format)
            throw new MalformedException($"Source position format {bytes[0]} is not known to this version.");
        (long mark, ulong version, long completeAtMs) = (reader.ReadInt64(), reader.ReadUInt64(), reader.ReadVarLong());
        List<OpenPrepare> open = [];
        while (reader.Remaining > 0)
            open.Add(new OpenPrepare(new TransactionId(reader.ReadVarInt(), reader.ReadUInt64()), reader.ReadUInt64(), reader.ReadByte() != 0));
        return new SourcePosition(mark, version, completeAtMs, open);
    }

    /// <summary>Returns the cursor from which the source resumes.</summary>
    public LogCursor ToCursor(int shard) =>
        new(shard, Mark, Version, [.. Open.Where(static prepare => !prepare.IsApplied).Select(static prepare => prepare.Version)]);

    public byte[] ToArray()
    {
        PooledBuffer buffer = PooledBuffer.Rent(64);
        buffer.WriteByte(Format);
        buffer.WriteInt64(Mark);
        buffer.WriteUInt64(Version);
        buffer.WriteVarLong(CompleteAtMs);
        foreach (OpenPrepare prepare in Open)
        {
            buffer.WriteVarInt(prepare.Id.Home);
            buffer.WriteUInt64(prepare.Id.Number);
            buffer.WriteUInt64(prepare.Version);
            buffer.WriteByte(prepare.IsApplied ? (byte)1 : (byte)0);
        }

        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }
}

/// <summary>A follower's request for the mutations of one shard.</summary>
/// <param name="Shard">The shard.</param>
/// <param name="Mark">See <see cref="SourcePosition.Mark"/>.</param>
/// <param name="After">The version of the last mutation that the follower has.</param>
/// <param name="Prepares">The versions of earlier prepare records whose changes the follower needs again.</param>
internal readonly record struct LogCursor(int Shard, long Mark, ulong After, ulong[] Prepares);
