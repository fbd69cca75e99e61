using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Operations;
using Grid.Formats.Commands;
using Grid.Formats.Operations;

namespace Grid.Admin.Data;

/// <summary>A reply in RESP2: a string, an integer, an array or null.</summary>
internal sealed record Reply(RespType Type, byte[] Bytes, long Number, Reply[] Items)
{
    public string Text => Encoding.UTF8.GetString(Bytes);

    public bool IsNull => Type == RespType.Null;

    public static Reply Read(ref RespReader reader)
    {
        RespValue value = reader.Read();
        var items = new Reply[value.Elements];
        for (int i = 0; i < items.Length; i++)
            items[i] = Read(ref reader);
        return new Reply(value.Type, value.Text.ToArray(), value.Number, items);
    }

    /// <summary>Returns a value from an array of alternating names and values.</summary>
    public Reply Field(string name) => Items.Chunk(2).First(pair => pair[0].Text == name)[1];
}

/// <summary>Sends commands to one entry. An argument is a byte array, a string or a number.</summary>
internal sealed class EntryCommands(IKeyspace keyspace, byte[] key, CancellationToken token)
{
    private static readonly ResultReader<Reply> ReadReply = static (operation, in result) =>
    {
        RespReader reader = new(result.Value);
        return CommandErrors.Of(result.Value, operation.Keyspace) is { } error ? throw error : Reply.Read(ref reader);
    };

    public byte[] Key => key;

    /// <summary>Runs a command that does not write.</summary>
    public Task<Reply> ReadAsync(params object[] command) => SendAsync(OperationKind.ReadCommand, command);

    /// <exception cref="KeyNotFoundException">The entry does not exist.</exception>
    public async Task<string> TypeAsync() =>
        (await ReadAsync("TYPE", key)).Text is not "none" and var type ? type : throw new KeyNotFoundException();

    public async Task<ulong> VersionAsync() => BinaryPrimitives.ReadUInt64LittleEndian((await ReadAsync("GRID.VERSION", key)).Bytes);

    /// <summary>Returns the memory that the entry uses, in bytes, or 0 if it does not exist.</summary>
    public async Task<long> MeasureAsync() => (await ReadAsync("MEMORY", "USAGE", key)).Number;

    /// <summary>Returns the number of elements of a collection.</summary>
    public async Task<long> CountAsync(string type) =>
        (await ReadAsync(type switch { "hash" => "HLEN", "list" => "LLEN", "set" => "SCARD", "zset" => "ZCARD", _ => "XLEN" }, key)).Number;

    /// <summary>Runs commands atomically if the entry has a version. Returns their replies, or null if it has another.</summary>
    public Task<Reply[]?> IfVersionAsync(ulong version, params object[][] commands)
    {
        byte[] expected = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(expected, version);
        return BatchAsync("VERSION", expected, commands);
    }

    /// <summary>Runs commands atomically if the entry exists, or if it does not. Returns their replies, or null otherwise.</summary>
    public Task<Reply[]?> IfExistsAsync(bool exists, params object[][] commands) => BatchAsync(exists ? "PRESENT" : "ABSENT", [], commands);

    private static byte[] Encode(object[] arguments)
    {
        using CommandBuilder command = CommandBuilder.Start(BytesOf(arguments[0]));
        foreach (object argument in arguments[1..])
            command.Add(BytesOf(argument));
        return command.Written.ToArray();

        static byte[] BytesOf(object argument) =>
            argument as byte[] ?? Encoding.UTF8.GetBytes(Convert.ToString(argument, CultureInfo.InvariantCulture)!);
    }

    private async Task<Reply[]?> BatchAsync(string condition, byte[] version, object[][] commands)
    {
        IEnumerable<object> nested = commands.SelectMany(command => (object[])[keyspace.Name, Encode(command)]);
        Reply reply = await SendAsync(OperationKind.WriteCommand, ["GRID.BATCH", "ATOMIC", 1, keyspace.Name, key, condition, version, .. nested]);
        return reply.Type == RespType.Array ? reply.Items : null;
    }

    private Task<Reply> SendAsync(OperationKind kind, object[] command)
    {
        Operation operation = new() { Kind = kind, Flags = OperationFlags.Resp2, Value = Encode(command) };
        return ClusterChannel.Of(keyspace).Calls.Command(key, operation, ReadReply, null, default, token).AsTask();
    }
}
