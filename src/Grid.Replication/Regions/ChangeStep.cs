using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;

namespace Grid.Replication.Regions;

/// <summary>The type of a <see cref="ChangeStep"/>. The values are part of the protocol between clusters.</summary>
internal enum ChangeStepKind : byte
{
    /// <summary>Consecutive mutations that concern no other shard.</summary>
    Changes = 1,

    /// <summary>The removal of all of a keyspace's entries in the shard.</summary>
    Clear = 2,

    /// <summary>A participant's changes, which take effect only if the home decides so.</summary>
    Prepare = 3,

    /// <summary>The home's decision to commit, with its own changes.</summary>
    Decision = 4,

    /// <summary>The end of a prepared transaction, with the participant's changes if it committed.</summary>
    Resolution = 5,
}

/// <summary>One or more mutations of a source shard, reduced to the followed keyspaces.</summary>
/// <param name="Kind">The type.</param>
/// <param name="Version">The version of the last mutation.</param>
/// <param name="Body"><see cref="NamedChange"/> records, or the name of the cleared keyspace.</param>
/// <param name="Id">The transaction of a prepare, a decision or a resolution.</param>
/// <param name="Parts">The participants of a decision.</param>
internal readonly record struct ChangeStep(
    ChangeStepKind Kind, ulong Version, ReadOnlyMemory<byte> Body, TransactionId Id = default, PreparedPart[]? Parts = null)
{
    /// <summary>Reads the step at the start of <paramref name="steps"/>, and removes it from there.</summary>
    /// <exception cref="MalformedException">The step is incomplete or of an unknown kind.</exception>
    public static ChangeStep Read(ref ReadOnlyMemory<byte> steps)
    {
        SpanReader reader = new(steps.Span);
        (ChangeStepKind kind, ulong version) = ((ChangeStepKind)reader.ReadByte(), reader.ReadUInt64());
        if (kind is 0 or > ChangeStepKind.Resolution)
            throw new MalformedException($"Step kind {(byte)kind} is not known to this version.");
        TransactionId id = kind >= ChangeStepKind.Prepare ? new(reader.ReadVarInt(), reader.ReadUInt64()) : default;
        PreparedPart[]? parts = kind == ChangeStepKind.Decision ? DecisionRecord.Read(reader.ReadBytes()).Parts : null;
        int length = reader.ReadBytes().Length;
        ChangeStep step = new(kind, version, steps.Slice(reader.Position - length, length), id, parts);
        steps = steps[reader.Position..];
        return step;
    }

    /// <summary>Appends a step.</summary>
    /// <param name="steps">The destination.</param>
    /// <param name="kind">The type.</param>
    /// <param name="version">The version of the last mutation.</param>
    /// <param name="body">See <see cref="Body"/>.</param>
    /// <param name="id">See <see cref="Id"/>.</param>
    /// <param name="decision">The encoded <see cref="DecisionRecord"/> of a decision.</param>
    public static void Write(
        PooledBuffer steps,
        ChangeStepKind kind,
        ulong version,
        ReadOnlySpan<byte> body,
        TransactionId id = default,
        ReadOnlySpan<byte> decision = default)
    {
        steps.WriteByte((byte)kind);
        steps.WriteUInt64(version);
        if (kind >= ChangeStepKind.Prepare)
        {
            steps.WriteVarInt(id.Home);
            steps.WriteUInt64(id.Number);
        }

        if (kind == ChangeStepKind.Decision)
            steps.WriteBytes(decision);
        steps.WriteBytes(body);
    }
}
