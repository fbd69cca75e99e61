using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Formats.Checksums;
using Grid.Formats.Collections;
using Grid.Server.Formatting;
using Grid.Tests.Formats.Rdb;
using Xunit;

namespace Grid.Tests.Commands;

public sealed class TransferCommandTests : IDisposable
{
    private readonly CommandRig _rig = new();

    public void Dispose() => _rig.Dispose();

    /// <summary>Builds the argument of RESTORE from an RDB type and value.</summary>
    public static byte[] Payload(byte type, byte[] value, byte version = 11)
    {
        byte[] body = [type, .. value, version, 0];
        return [.. body, .. BitConverter.GetBytes(Crc64Jones.Append(0, body))];
    }

    [Theory]
    [InlineData("0", "BUSYKEY")]
    [InlineData("-1 REPLACE", "ERR Invalid TTL value")]
    [InlineData("0 REPLACE IDLETIME -1", "ERR Invalid IDLETIME value")]
    [InlineData("0 REPLACE FREQ 256", "ERR Invalid FREQ value")]
    [InlineData("0 REPLACE FREQ 1 IDLETIME 1", "ERR syntax error")]
    public void Invalid_options_of_RESTORE_change_nothing(string options, string error)
    {
        Run("SET", "k", "old");
        string[] words = options.Split(' ');
        Assert.StartsWith(error, Run(["RESTORE", "k", words[0], Text(Payload(0, [1, 97])), .. words[1..]]), StringComparison.Ordinal);
        Assert.Equal("old", Run("GET", "k"));
    }

    [Fact]
    public void An_invalid_payload_changes_nothing()
    {
        Run("SET", "k", "old");
        (byte[] Payload, string Error)[] cases =
        [
            (Payload(0, [1, 97])[..^1], "ERR DUMP payload version"),
            (Payload(0, [1, 97], version: 70), "ERR DUMP payload version"),
            (Payload(0, [2, 97]), "ERR Bad data format"),
            (Payload(0, [1, 97, 97]), "ERR Bad data format"),
            (Payload(2, [0]), "ERR Bad data format"),
            (Payload(2, [2, 1, 97, 1, 97]), "ERR Bad data format"),
            (Payload(7, [0]), "ERR Bad data format"),
            (Payload(34, RdbCollectionSamples.WithExpiries["Redis 34"].Value), "ERR the payload has set members"),
        ];
        foreach ((byte[] payload, string error) in cases)
            Assert.StartsWith(error, Run("RESTORE", "k", "0", Text(payload), "REPLACE"), StringComparison.Ordinal);
        Assert.Equal("old", Run("GET", "k"));
    }

    [Fact]
    public void RESTORE_sets_a_relative_or_absolute_expiry()
    {
        string payload = Text(Payload(2, [1, 1, 97]));
        Run("RESTORE", "k", "5000", payload);
        Assert.Equal("5000", Run("PTTL", "k"));
        Assert.Equal("OK", Run("RESTORE", "k", "5000", payload, "REPLACE", "ABSTTL"));
        Assert.Equal("nil", Run("DUMP", "k"));
    }

    [Theory]
    [InlineData(EntryType.List, "key", "v")]
    [InlineData(EntryType.Set, "member", "v")]
    [InlineData(EntryType.SortedSet, "\0member", "short")]
    [InlineData(EntryType.SortedSet, "\0member", "\xff\xff\xff\xff\xff\xff\xff\xff")]
    [InlineData(EntryType.Stream, "\0", "short")]
    [InlineData(EntryType.Stream, "\u0002\0\0\0\u0001gada", "0123456789abcdef")]
    [InlineData(EntryType.Stream, "\u00050123456789abcdef", "\u0001f")]
    public void An_item_that_would_break_its_type_is_rejected(EntryType type, string key, string value)
    {
        Assert.StartsWith("ERR the command is malformed", Run("GRID.LOAD", "k", Pieces(type, (key, value))[0]), StringComparison.Ordinal);
        Assert.Equal("0", Run("EXISTS", "k"));
    }

    [Theory]
    [InlineData("HSET k f \t", "f\t\\t", """{"type":"hash","field":"f","value":"\t"}""")]
    [InlineData("RPUSH k \xff", "\\xff", """{"type":"list","valueBase64":"/w=="}""")]
    [InlineData("SADD k a", "a", """{"type":"set","member":"a"}""")]
    [InlineData("ZADD k 1.5 a", "a\t1.5", """{"type":"zset","member":"a","score":1.5}""")]
    [InlineData("XADD k 1-2 f v", "1-2\tf\tv", """{"type":"stream","id":"1-2","fields":[{"field":"f","value":"v"}]}""")]
    public void The_tool_shows_each_element_of_a_piece_once(string command, string line, string json)
    {
        Run(command.Split(' '));
        CollectionPiece piece = CollectionPiece.Read(Encoding.Latin1.GetBytes(Run("GRID.PIECE", "k", "0")));
        List<string> shown = [];
        for (Grid.Formats.Binary.SpanReader items = new(piece.Items); items.Remaining > 0;)
        {
            Item item = Item.Read(ref items);
            if (CollectionText.IsElement(piece.Type, item))
                shown.AddRange(CollectionText.Line(piece.Type, item, hex: false), System.Text.Json.JsonSerializer.Serialize(CollectionText.Json(piece.Type, item)));
        }

        Assert.Equal([line, json], shown);
    }

    private static string Text(byte[] bytes) => Encoding.Latin1.GetString(bytes);

    private static string[] Pieces(EntryType type, params (string Key, string Value)[] items)
    {
        List<string> pieces = [];
        PieceBuilder builder = new((in piece) => pieces.Add(Text(piece.ToArray())));
        builder.Begin("k"u8, type, expiryUnixMs: 0);
        foreach ((string key, string value) in items)
            builder.Add(new Item(Encoding.Latin1.GetBytes(key), Encoding.Latin1.GetBytes(value)));
        builder.End();
        return [.. pieces];
    }

    private string Run(params ReadOnlySpan<string> command) => Reply.Parse(_rig.Run(command)).ToPlainText();
}
