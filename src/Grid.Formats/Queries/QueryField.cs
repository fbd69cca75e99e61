using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Queries;

/// <summary>How a member's JSON is read. The numbers are stored in index definitions; never reuse one.</summary>
internal enum FieldType : byte
{
    /// <summary>Any JSON. It can be selected, enumerated and compared with null.</summary>
    Json = 0,

    /// <summary>A string, in ordinal order.</summary>
    Text = 1,

    /// <summary>A number with all of its digits, or an enum.</summary>
    Number = 2,

    Boolean = 3,

    /// <summary>A <see cref="DateTime"/> or <see cref="DateOnly"/>, by its clock time.</summary>
    Time = 4,

    /// <summary>A <see cref="DateTimeOffset"/>, by its UTC time.</summary>
    Instant = 5,

    /// <summary>A <see cref="TimeSpan"/> or <see cref="TimeOnly"/>.</summary>
    Duration = 6,

    Guid = 7,

    /// <summary>A number that is rounded to a <see cref="double"/>.</summary>
    Double = 8,

    /// <summary>A number that is rounded to a <see cref="float"/>.</summary>
    Single = 9,
}

/// <summary>How a step of a path finds its value. The numbers are stored.</summary>
internal enum StepKind : byte
{
    /// <summary>An object's member, regardless of ASCII case.</summary>
    Member = 0,

    /// <summary>An object's member with exactly this name.</summary>
    ExactMember = 1,

    /// <summary>An array's element. The name is its decimal index.</summary>
    Element = 2,
}

/// <summary>The value that a field has if a step of its path is missing. The numbers are stored.</summary>
internal enum MissingValue : byte
{
    Null = 0,

    /// <summary>The default value of the field's value type.</summary>
    Zero = 1,

    /// <summary><see cref="PathStep.DefaultJson"/>.</summary>
    Json = 2,

    /// <summary>Deserialization gives no constant value, so reading the field fails.</summary>
    Unknown = 3,
}

/// <summary>One step from a JSON value to a value that it contains.</summary>
/// <param name="Name">The member's name, or the element's index.</param>
/// <param name="Kind">How the name is matched.</param>
/// <param name="Missing">The value of the whole field if this is the first step that is missing.</param>
/// <param name="DefaultJson">That value, for <see cref="MissingValue.Json"/>.</param>
internal readonly record struct PathStep(
    string Name, StepKind Kind = StepKind.Member, MissingValue Missing = MissingValue.Null, string DefaultJson = "");

/// <summary>A member of a JSON value or hash, and the rules by which the application's deserializer reads it.</summary>
/// <param name="Path">The steps to the member. An empty path is the value itself.</param>
/// <param name="Type">The type of the member.</param>
internal sealed record QueryField(IReadOnlyList<PathStep> Path, FieldType Type)
{
    public const int MaxPathLength = 16;
    public const int MaxEnumNames = 4096;

    /// <summary>The names of an enum that is stored as text.</summary>
    public IReadOnlyList<KeyValuePair<string, long>> EnumNames { get; init; } = [];

    /// <summary>
    /// The zone to which a time with an offset is converted, and in which an instant without one is read. Without a zone, a time keeps its
    /// clock time and an instant is in UTC.
    /// </summary>
    public ZoneOffsets? Zone { get; init; }

    /// <summary>The number of characters in the names and defaults of the path.</summary>
    public long TextLength => Path.Sum(static step => (long)step.Name.Length + step.DefaultJson.Length);

    /// <summary>Creates a field whose steps ignore case and are null if they are missing.</summary>
    public static QueryField Of(FieldType type, params IEnumerable<string> names) =>
        new([.. names.Select(static name => new PathStep(name))], type);

    /// <exception cref="MalformedException">The field is invalid.</exception>
    public static QueryField Read(ref SpanReader reader)
    {
        var type = (FieldType)reader.ReadByte();
        var path = new PathStep[reader.ReadCount(MaxPathLength, "nested members")];
        for (int i = 0; i < path.Length; i++)
            path[i] = new PathStep(reader.ReadText(), (StepKind)reader.ReadByte(), (MissingValue)reader.ReadByte(), reader.ReadText());
        if (type > FieldType.Single || path.Any(static step => step.Kind > StepKind.Element || step.Missing > MissingValue.Unknown))
            throw new MalformedException("A member of the query is invalid or not known to this version.");
        QueryField field = new(path, type) { EnumNames = ReadEnumNames(ref reader), Zone = ZoneOffsets.Decode(reader.ReadBytes()) };
        try
        {
            foreach (PathStep step in path)
                StoredScalar.DefaultOf(field, step);
            return field;
        }
        catch (EvaluationException)
        {
            throw new MalformedException($"The default value of '{field}' is not valid JSON.");
        }
    }

    public static KeyValuePair<string, long>[] ReadEnumNames(ref SpanReader reader)
    {
        var names = new KeyValuePair<string, long>[reader.ReadCount(MaxEnumNames, "enum names")];
        for (int i = 0; i < names.Length; i++)
            names[i] = new(reader.ReadText(), reader.ReadInt64());
        return names;
    }

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteByte((byte)Type);
        buffer.WriteVarInt(Path.Count);
        foreach (PathStep step in Path)
        {
            buffer.WriteText(step.Name);
            buffer.Write([(byte)step.Kind, (byte)step.Missing]);
            buffer.WriteText(step.DefaultJson);
        }

        WriteEnumNames(buffer);
        buffer.WriteBytes(Zone?.Encoded);
    }

    public void WriteEnumNames(PooledBuffer buffer)
    {
        buffer.WriteVarInt(EnumNames.Count);
        foreach ((string name, long value) in EnumNames)
        {
            buffer.WriteText(name);
            buffer.WriteInt64(value);
        }
    }

    public bool Equals(QueryField? other) => other is not null && Type == other.Type && Equals(Zone, other.Zone)
        && Path.SequenceEqual(other.Path) && EnumNames.SequenceEqual(other.EnumNames);

    public override int GetHashCode() => HashCode.Combine(Type, Path.Count == 0 ? "" : Path[^1].Name);

    public override string ToString() => string.Join('.', Path.Select(static step => step.Name));
}

/// <summary>Reads and writes the small parts of queries.</summary>
internal static class QueryParts
{
    /// <exception cref="MalformedException">The count exceeds <paramref name="max"/>.</exception>
    public static int ReadCount(this ref SpanReader reader, int max, string description) => reader.ReadVarInt() is var count && count <= max
        ? count
        : throw new MalformedException($"A query can have at most {max} {description}.");

    /// <summary>Adds one use of a field to a query's total. A field is sent once, but each use takes memory for its text.</summary>
    /// <exception cref="MalformedException">The total is too large.</exception>
    public static void CountUse(this QueryField field, ref long characters)
    {
        const int MaxCharacters = 4 << 20;
        if ((characters += field.TextLength) > MaxCharacters)
            throw new MalformedException($"The names and defaults of the members in a query can have at most {MaxCharacters} characters.");
    }

    public static string ReadText(this ref SpanReader reader) => Encoding.UTF8.GetString(reader.ReadBytes());

    /// <summary>Returns the bytes that an action writes.</summary>
    public static byte[] Encode(Action<PooledBuffer> write)
    {
        PooledBuffer buffer = PooledBuffer.Rent(256);
        write(buffer);
        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }
}
