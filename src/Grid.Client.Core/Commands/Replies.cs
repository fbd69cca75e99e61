using System.Buffers.Binary;
using System.Text;
using Grid.Client.Keyspaces;
using Grid.Client.Serialization;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Client.Commands;

/// <summary>The parsers for replies that contain no serialized values.</summary>
internal static class Replies
{
    public static readonly ReplyParser<long> Integer = new(static (ref reply, _) => reply.Read().Number);

    public static readonly ReplyParser<long?> OptionalInteger =
        new(static (ref reply, _) => reply.Read() is { IsNull: false } value ? value.Number : null);

    public static readonly ReplyParser<long[]> Integers = new(static (ref reply, _) => reply.ReadArray(null, Integer.Reader));

    /// <summary>True for a positive integer.</summary>
    public static readonly ReplyParser<bool> Flag = new(static (ref reply, _) => reply.Read().Number > 0);

    public static readonly ReplyParser<bool[]> Flags = new(static (ref reply, _) => reply.ReadArray(null, Flag.Reader));

    public static readonly ReplyParser<bool> Ok = new(static (ref _, _) => true);

    public static readonly ReplyParser<double> Score = new(static (ref reply, _) => reply.Read().ToDouble());

    public static readonly ReplyParser<double?> OptionalScore =
        new(static (ref reply, _) => reply.Read() is { IsNull: false } value ? value.ToDouble() : null);

    public static readonly ReplyParser<double?[]> OptionalScores = new(static (ref reply, _) => reply.ReadArray(null, OptionalScore.Reader));

    public static readonly ReplyParser<long> Counter = new(Integer.Reader) { IsCounter = true };

    public static readonly ReplyParser<double> FloatCounter = new(Score.Reader) { IsCounter = true };

    public static readonly ReplyParser<ulong> Version =
        new(static (ref reply, _) => BinaryPrimitives.ReadUInt64LittleEndian(reply.Read().Text));

    /// <summary>Parses the reply to PEXPIRETIME. The state is the channel.</summary>
    public static readonly ReplyParser<GridExpiry> Expiry = new(static (ref reply, channel) =>
    {
        long unixMs = reply.Read().Number;
        if (unixMs <= 0)
            return new GridExpiry(Found: unixMs == -1, null, null);
        DateTimeOffset expiresAt = Readers.ExpiresAt(unixMs).GetValueOrDefault();
        TimeSpan left = expiresAt - ((CommandChannel)channel!).UtcNow;
        return new GridExpiry(true, expiresAt, left > TimeSpan.Zero ? left : TimeSpan.Zero);
    });

    public static readonly ReplyParser<EntryType?> TypeName = new(static (ref reply, _) => reply.ReadText() switch
    {
        "none" => null,
        "string" => EntryType.String,
        "hash" => EntryType.Hash,
        "list" => EntryType.List,
        "set" => EntryType.Set,
        "zset" => EntryType.SortedSet,
        "stream" => EntryType.Stream,
        var other => throw new MalformedException($"The type '{other}' is not known to this version."),
    });

    /// <summary>Reads an array or set. A null reply gives an empty array.</summary>
    public static T[] ReadArray<T>(this ref RespReader reply, object? state, ReplyReader<T> readElement)
    {
        long count = reply.Read().Number;
        T[] elements = count == 0 ? [] : new T[count];
        for (int i = 0; i < elements.Length; i++)
            elements[i] = readElement(ref reply, state);
        return elements;
    }

    public static string ReadText(this ref RespReader reply) => Encoding.UTF8.GetString(reply.Read().Text);

    /// <summary>Converts the task of a command whose reply has no information.</summary>
    public static ValueTask WithoutResult(this ValueTask<bool> command) => command.IsCompletedSuccessfully ? default : new(command.AsTask());
}

/// <summary>The parsers for replies that consist of values of one type. Their state is the type's <see cref="Form{T}"/>.</summary>
internal static class ValueReplies<T>
{
    public static readonly ReplyParser<T> Required = new(static (ref reply, form) => ((Form<T>)form!).Read(reply.Read().Text));

    public static readonly ReplyParser<GridValue<T>> Optional =
        new(static (ref reply, form) => reply.Read() is { IsNull: false } value ? new(true, ((Form<T>)form!).Read(value.Text)) : default);

    public static readonly ReplyParser<T[]> Many = new(static (ref reply, form) => reply.ReadArray(form, Required.Reader));

    public static readonly ReplyParser<GridValue<T>[]> ManyOptional = new(static (ref reply, form) => reply.ReadArray(form, Optional.Reader));
}
