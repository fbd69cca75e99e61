using System.Text.Json;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Queries;

namespace Grid.Formats.Patches;

/// <summary>The reply to a patch that returns no data. The numbers are part of the wire format.</summary>
internal enum PatchStatus
{
    Missing = 0,
    ConditionFailed = 1,
    Applied = 2,
}

/// <summary>Changes to the members of a JSON value, as its primary applies them.</summary>
/// <param name="Condition">Must hold for the value before the first edit.</param>
/// <param name="Edits">The changes, in order.</param>
internal sealed record MemberPatch(Term Condition, IReadOnlyList<PatchEdit> Edits)
{
    public const string Command = "GRID.PATCH";

    /// <summary>The code of the error for a value that the patch cannot change.</summary>
    public const string ErrorCode = "PATCH";

    /// <summary>The code of the error with which a patch that is not applied ends its batch. The index of the condition follows.</summary>
    public const string UnmetCode = "UNMET";

    public const int MaxEdits = 256;

    private const byte Version = 1;
    private const int MaxShapeMembers = 4096;

    /// <summary>The depth up to which System.Text.Json reads by default.</summary>
    private const int MaxJsonDepth = 64;

    /// <summary>Whether the reply is the whole new value.</summary>
    public bool ReturnsValue { get; init; }

    /// <summary>The member of the new value that is the reply, or null.</summary>
    public Term? Selected { get; init; }

    /// <exception cref="MalformedException">The patch is invalid or exceeds a limit.</exception>
    public static MemberPatch Decode(ReadOnlySpan<byte> bytes)
    {
        SpanReader reader = new(bytes);
        if (reader.ReadByte() != Version)
            throw Invalid();
        TermCodec codec = new();
        bool returnsValue = ReadFlag(ref reader);
        Term condition = ReadOptional(ref reader, codec) ?? Term.True;
        Term? selected = ReadOptional(ref reader, codec);
        List<ObjectShape> shapes = [];
        var edits = new PatchEdit[ReadCount(ref reader, MaxEdits, "changes")];
        for (int i = 0; i < edits.Length; i++)
            edits[i] = ReadEdit(ref reader, codec, shapes);
        return reader.Remaining == 0 && selected is null or { Kind: TermKind.Member }
            ? new MemberPatch(condition, edits) { ReturnsValue = returnsValue, Selected = selected }
            : throw Invalid();
    }

    public byte[] Encode() => QueryParts.Encode(buffer =>
    {
        TermCodec codec = new();
        List<ObjectShape> shapes = [];
        buffer.Write([Version, ReturnsValue ? (byte)1 : (byte)0]);
        WriteOptional(buffer, codec, Condition.Equals(Term.True) ? null : Condition);
        WriteOptional(buffer, codec, Selected);
        buffer.WriteVarInt(Edits.Count);
        foreach (PatchEdit edit in Edits)
            WriteEdit(buffer, codec, shapes, edit);
    });

    private static MalformedException Invalid() => new("The patch is invalid or not known to this version.");

    private static void WriteOptional(PooledBuffer buffer, TermCodec codec, Term? term) => codec.Write(buffer, term is null ? [] : [term]);

    private static void WriteEdit(PooledBuffer buffer, TermCodec codec, List<ObjectShape> shapes, PatchEdit edit)
    {
        buffer.WriteByte((byte)edit.Kind);
        buffer.WriteVarInt(edit.Path.Length);
        foreach (PatchStep step in edit.Path)
        {
            buffer.WriteText(step.Name);
            buffer.WriteByte((byte)step.Kind);
            buffer.WriteBytes(step.DefaultJson);
            WriteShape(buffer, shapes, step.Owner);
        }

        if (edit.IsComputed)
        {
            buffer.Write([(byte)edit.Number, edit.AllowsNull ? (byte)1 : (byte)0]);
            WriteOptional(buffer, codec, edit.Value);
        }
        else if (edit.Kind != EditKind.Remove)
        {
            buffer.WriteBytes(edit.Json);
        }
    }

    /// <summary>Shapes are numbered from 1, and each follows the first use of its number.</summary>
    private static void WriteShape(PooledBuffer buffer, List<ObjectShape> shapes, ObjectShape? shape)
    {
        if (shape is null || shapes.Contains(shape))
        {
            buffer.WriteVarInt(shape is null ? 0 : shapes.IndexOf(shape) + 1);
            return;
        }

        shapes.Add(shape);
        buffer.WriteVarInt(shapes.Count);
        buffer.WriteVarInt(shape.Members.Length);
        foreach ((string name, Presence presence) in shape.Members)
        {
            buffer.WriteText(name);
            buffer.WriteByte((byte)presence);
        }
    }

    private static bool ReadFlag(ref SpanReader reader) => reader.ReadByte() is <= 1 and var flag ? flag == 1 : throw Invalid();

    private static int ReadCount(ref SpanReader reader, int max, string description) =>
        reader.ReadVarInt() is var count && count <= max
            ? count
            : throw new MalformedException($"A patch can have at most {max} {description}.");

    private static Term? ReadOptional(ref SpanReader reader, TermCodec codec) => codec.Read(ref reader) switch
    {
        [] => null,
        [var term] => term,
        _ => throw Invalid(),
    };

    private static PatchEdit ReadEdit(ref SpanReader reader, TermCodec codec, List<ObjectShape> shapes)
    {
        var kind = (EditKind)reader.ReadByte();
        var path = new PatchStep[ReadCount(ref reader, QueryField.MaxPathLength, "nested members")];
        for (int i = 0; i < path.Length; i++)
            path[i] = ReadStep(ref reader, shapes, depth: i + 1);
        if (kind is < EditKind.Set or > EditKind.Remove || (path.Length == 0 && kind != EditKind.Append))
            throw Invalid();
        PatchEdit edit = new(kind, path);
        if (kind == EditKind.Remove)
            return edit;
        if (!edit.IsComputed)
        {
            byte[] json = ReadJson(ref reader, path.Length);
            bool isValid = kind == EditKind.Append ? json is [(byte)'[', .., (byte)']'] : json.Length > 0;
            return isValid ? edit with { Json = json } : throw Invalid();
        }

        edit = edit with { Number = (NumberType)reader.ReadByte(), AllowsNull = ReadFlag(ref reader) };
        Term? value = ReadOptional(ref reader, codec);
        return value is not null && edit.Number <= NumberType.Decimal ? edit with { Value = value } : throw Invalid();
    }

    private static PatchStep ReadStep(ref SpanReader reader, List<ObjectShape> shapes, int depth)
    {
        PatchStep step = new(reader.ReadText(), (StepKind)reader.ReadByte())
        {
            DefaultJson = ReadJson(ref reader, depth),
            Owner = ReadShape(ref reader, shapes),
        };
        return step.Kind <= StepKind.Element ? step : throw Invalid();
    }

    private static ObjectShape? ReadShape(ref SpanReader reader, List<ObjectShape> shapes)
    {
        int number = reader.ReadVarInt();
        if (number == shapes.Count + 1)
        {
            var members = new (string Name, Presence Presence)[ReadCount(ref reader, MaxShapeMembers, "members in a type")];
            for (int i = 0; i < members.Length; i++)
                members[i] = (reader.ReadText(), (Presence)reader.ReadByte());
            if (Array.Exists(members, static member => member.Presence > Presence.Required))
                throw Invalid();
            shapes.Add(new ObjectShape(members));
        }

        return number == 0 ? null : number <= shapes.Count ? shapes[number - 1] : throw Invalid();
    }

    /// <summary>Reads nothing, or one JSON value that leaves an entry readable when it is stored at a depth.</summary>
    private static byte[] ReadJson(ref SpanReader reader, int depth)
    {
        ReadOnlySpan<byte> json = reader.ReadBytes().Trim(" \t\r\n"u8);
        try
        {
            if (!json.IsEmpty)
                JsonScanner.Validate(json, MaxJsonDepth - depth);
            return json.ToArray();
        }
        catch (JsonException)
        {
            throw new MalformedException($"A value of the patch is not JSON, or would be nested more than {MaxJsonDepth} deep.");
        }
    }
}
