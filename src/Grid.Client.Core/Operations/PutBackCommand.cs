using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Client.Operations;

/// <summary>The command that returns popped elements to where they were.</summary>
/// <param name="Key">The key of the collection.</param>
/// <param name="Encoded">The encoded command.</param>
internal sealed record PutBackCommand(byte[] Key, byte[] Encoded)
{
    /// <summary>The keyspace of the collection, if the command named it. Otherwise it is that of the command.</summary>
    public string? Keyspace { get; init; }

    private enum Pop
    {
        None,
        First,
        Last,

        /// <summary>An argument names the end of the list.</summary>
        EitherEnd,
        SortedSet,
        Set,
    }

    /// <summary>Returns whether the command with this uppercase name removes elements of which its reply has the only copy.</summary>
    public static bool IsPop(string name) => Classify(name).Kind != Pop.None;

    /// <inheritdoc cref="IsPop(string)"/>
    public static bool IsPop(ReadOnlySpan<byte> command) => IsPop(NameOf(Parse(command, out _)));

    /// <summary>Returns the inverse of a command, or null if it is not a pop or has removed nothing.</summary>
    /// <param name="command">The encoded command.</param>
    /// <param name="reply">Its reply in RESP2 or RESP3.</param>
    public static PutBackCommand? For(ReadOnlySpan<byte> command, ReadOnlySpan<byte> reply)
    {
        CommandArguments arguments = Parse(command, out bool isQualified);
        string name = NameOf(arguments);
        (Pop kind, bool isKeyInReply) = Classify(name);
        if (kind == Pop.None || ValuesOf(reply) is not [_, ..] values)
            return null;
        if (kind == Pop.EitherEnd)
        {
            int count = name == "BLMPOP" ? 2 : 1;
            bool isLeft = NumberText.TryParse(arguments[count], out long keys) && arguments.Is(count + 1 + (int)keys, "LEFT"u8);
            kind = isLeft ? Pop.First : Pop.Last;
        }

        byte[] key = isKeyInReply ? values[0] : arguments[1].ToArray();
        string? keyspace = null;
        if (isQualified)
            key = QualifiedKey.Split(key, out keyspace).ToArray();
        PooledBuffer buffer = PooledBuffer.Rent(reply.Length + key.Length + 16);
        Write(new CommandWriter(buffer), kind, key, values.AsSpan(isKeyInReply ? 1 : 0));
        PutBackCommand inverse = new(key, buffer.Span.ToArray()) { Keyspace = keyspace };
        buffer.Release();
        return inverse;
    }

    /// <summary>Returns the strings and scores of a reply, without its structure.</summary>
    public static byte[][] ValuesOf(ReadOnlySpan<byte> reply)
    {
        List<byte[]> values = [];
        for (RespReader reader = new(reply); !reader.Rest.IsEmpty;)
        {
            if (reader.Read() is { Type: RespType.Bulk or RespType.Double } value)
                values.Add(value.Text.ToArray());
        }

        return [.. values];
    }

    private static CommandArguments Parse(ReadOnlySpan<byte> command, out bool isQualified)
    {
        CommandArguments arguments = CommandArguments.Parse(command, []);
        isQualified = arguments.Is(0, QualifiedKey.Command);
        return isQualified ? CommandArguments.Parse(arguments[1], []) : arguments;
    }

    private static string NameOf(CommandArguments arguments) => Encoding.ASCII.GetString(arguments[0]).ToUpperInvariant();

    private static (Pop Kind, bool IsKeyInReply) Classify(string name) => name switch
    {
        "LPOP" => (Pop.First, false),
        "RPOP" => (Pop.Last, false),
        "BLPOP" => (Pop.First, true),
        "BRPOP" => (Pop.Last, true),
        "LMPOP" or "BLMPOP" => (Pop.EitherEnd, true),
        "ZPOPMIN" or "ZPOPMAX" => (Pop.SortedSet, false),
        "BZPOPMIN" or "BZPOPMAX" or "ZMPOP" or "BZMPOP" => (Pop.SortedSet, true),
        "SPOP" => (Pop.Set, false),
        _ => (Pop.None, false),
    };

    /// <summary>Reversing the values restores the order of a list, and puts each score before its member.</summary>
    private static void Write(CommandWriter command, Pop kind, byte[] key, ReadOnlySpan<byte[]> values)
    {
        command.Add(kind switch { Pop.First => "LPUSH", Pop.Last => "RPUSH", Pop.Set => "SADD", _ => "ZADD" }).Add(key);

        // A member that was added again in the meantime keeps its newer score.
        if (kind == Pop.SortedSet)
            command.Add("NX"u8);
        for (int i = values.Length - 1; i >= 0; i--)
            command.Add(values[i]);
    }
}
