using System.Text;
using Grid.Core.Tests.Formats.Rdb;

namespace Grid.Tests.Formats.Rdb;

/// <summary>RDB values in the encodings that the installed server may not write, built from the format descriptions.</summary>
internal static class RdbCollectionSamples
{
    private const long Later = 4_102_444_800_000;

    /// <summary>Each sample's header, type and value, a command that reads it as key <c>k</c>, and the expected reply.</summary>
    public static Dictionary<string, (string Header, byte Type, byte[] Value, string Command, string Reply)> All { get; } = new()
    {
        ["plain list"] = ("REDIS0006", 1, Value().Length(2).String("a").Raw(0xC0, 7).WithoutEnd(), "LRANGE k 0 -1", "[a 7]"),
        ["zipmap"] = ("REDIS0003", 9, Text([2, 1, 97, 1, 2, 120, 0, 0, 1, 98, 254, 1, 0, 0, 0, 0, 121, 255]), "HGETALL k", "[a x b y]"),
        ["ziplist list"] = ("REDIS0006", 10, Text(Ziplist(
                [0, 0xF1], [2, 0xFD], [2, 0xFE, 0x80], [3, 0xC0, 0, 0x80], [4, 0xF0, 0xFF, 0xFF, 0xFF], [5, 0xD0, 0, 0, 0, 0x40],
                [6, 0xE0, 0, 0, 0, 0, 1, 0, 0, 0], [0xFE, 10, 0, 0, 0, 0x40, 1, 97], [8, 0x80, 0, 0, 0, 1, 98])),
            "LRANGE k 0 -1", "[0 12 -128 -32768 -1 1073741824 4294967296 a b]"),
        ["ziplist hash"] = ("REDIS0006", 13, Text(Ziplist([0, 1, 102], [3, 0xF2])), "HGETALL k", "[f 1]"),
        ["ziplist sorted set"] = ("REDIS0006", 12, Text(Ziplist([0, 1, 97], [3, 3, .. "1.5"u8], [5, 1, 98], [3, 0xF2])), "ZRANGE k 0 -1 WITHSCORES",
            "[[b 1] [a 1.5]]"),
        ["quicklist"] = ("REDIS0007", 14, Value().Length(2).String(Ziplist([0, 1, 97])).String(Ziplist([0, 0xF3])).WithoutEnd(), "LRANGE k 0 -1", "[a 2]"),
        ["quicklist with a plain node"] = ("REDIS0010", 18, Value().Lengths(2, 1).String("big").Length(2).String(Listpack("a")).WithoutEnd(),
            "LRANGE k 0 -1", "[big a]"),
        ["scores as text"] = ("REDIS0006", 3, Value().Length(3).String("a").Raw(254).String("b").Raw(255).String("c").String("-2.5").WithoutEnd(),
            "ZRANGE k 0 -1 WITHSCORES", "[[b -inf] [c -2.5] [a inf]]"),
        ["listpack set"] = ("REDIS0011", 20, Text(Listpack("b", "a", 5)), "SMEMBERS k", "[5 a b]"),
        ["intset"] = ("REDIS0006", 11, Text([2, 0, 0, 0, 2, 0, 0, 0, 0xFE, 0xFF, 5, 0]), "SMEMBERS k", "[-2 5]"),
        ["stream 1"] = ("REDIS0009", 15, Stream(15), "XINFO GROUPS k", "[[name g consumers 1 pending 1 last-delivered-id 7-1 entries-read 1 lag 1]]"),
        ["stream 2"] = ("REDIS0010", 19, Stream(19), "XRANGE k - +", "[[7-1 [f a]] [9-0 [g c h d]]]"),
        ["stream 3"] = ("REDIS0011", 21, Stream(21), "XPENDING k g", "[1 7-1 7-1 [[ada 1]]]"),
        ["stream 4"] = ("REDIS0013", 26, Stream(26), "XPENDING k g", "[1 7-1 7-1 [[ada 1]]]"),
        ["stream 5"] = ("REDIS0014", 27, Stream(27), "XPENDING k g", "[2 7-1 9-0 [[ 1] [ada 1]]]"),
        ["template"] = ("REDIS0015", 32, Value().Length(9).String("x").Raw(0xC0, 5).WithoutEnd(), "HGETALL k", "[a x b 5]"),
        ["template listpack"] = ("REDIS0015", 30, Text(Listpack(9, "x", 5)), "HGETALL k", "[a x b 5]"),
    };

    /// <summary>Values with the fields or members <c>kept</c> (no expiry), <c>later</c> and <c>past</c>.</summary>
    public static Dictionary<string, (string Header, byte Type, byte[] Value)> WithExpiries { get; } = new()
    {
        ["Redis 22"] = ("REDIS0012", 22, Value().Lengths(3, 0).String("kept").String("v").Length(Later).String("later").String("v")
            .Length(1000).String("past").String("v").WithoutEnd()),
        ["Redis 23"] = ("REDIS0012", 23, Text(Listpack("past", "v", 1000, "later", "v", Later, "kept", "v", 0))),
        ["Redis 24"] = ("REDIS0012", 24, Value().Raw(Int64(1000)).Lengths(3, 0).String("kept").String("v").Length(Later).String("later").String("v")
            .Length(1).String("past").String("v").WithoutEnd()),
        ["Redis 25"] = ("REDIS0012", 25, [.. Int64(1000), .. Text(Listpack("past", "v", 1000, "later", "v", Later, "kept", "v", 0))]),
        ["Redis 34"] = ("REDIS0017", 34, [.. Int64(1000), .. Text(Listpack("past", 1000, "later", Later, "kept", 0))]),
        ["Redis 35"] = ("REDIS0017", 35, Value().Raw(Int64(1000)).Lengths(3, 0).String("kept").Length(Later).String("later").Length(1).String("past")
            .WithoutEnd()),
        ["Valkey 22"] = ("VALKEY080", 22, Value().Length(3).String("kept").String("v").Raw(Int64(-1)).String("later").String("v").Raw(Int64(Later))
            .String("past").String("v").Raw(Int64(1000)).WithoutEnd()),
    };

    /// <summary>Builds a file with the value at key <c>k</c>, followed by a string.</summary>
    public static byte[] File(string header, byte type, byte[] value)
    {
        RdbBytes file = new(header);
        if (type is 30 or 32)
            file.Raw(242).Lengths(9, 2).String("a").String("b");
        file.Key(type, "k").Raw(value).Entry("z", "1");
        return header == "REDIS0003" ? file.Raw(0xFF).WithoutEnd() : file.End(checksum: false);
    }

    /// <summary>Builds a listpack of short strings and integers.</summary>
    public static byte[] Listpack(params object[] values)
    {
        byte[] body = [.. values.SelectMany(static value => value is string text
            ? (byte[])[(byte)(0x80 | text.Length), .. Encoding.ASCII.GetBytes(text), (byte)(1 + text.Length)]
            : [0xF4, .. Int64(Convert.ToInt64(value)), 9])];
        return [.. BitConverter.GetBytes(body.Length + 7), (byte)values.Length, 0, .. body, 0xFF];
    }

    public static RdbBytes Value() => new("");

    public static byte[] Text(byte[] bytes) => Value().String(bytes).WithoutEnd();

    private static byte[] Int64(long number) => BitConverter.GetBytes(number);

    private static byte[] Id(byte milliseconds, byte sequence) => [0, 0, 0, 0, 0, 0, 0, milliseconds, 0, 0, 0, 0, 0, 0, 0, sequence];

    private static byte[] Ziplist(params byte[][] entries)
    {
        byte[] body = [.. entries.SelectMany(static entry => entry)];
        int tail = 10 + body.Length - entries[^1].Length;
        return [.. BitConverter.GetBytes(body.Length + 11), .. BitConverter.GetBytes(tail), (byte)entries.Length, 0, .. body, 0xFF];
    }

    /// <summary>Builds a stream with the entries 7-1, 8-1 (deleted) and 9-0, and a group in which 7-1 is pending.</summary>
    private static byte[] Stream(byte type)
    {
        byte[] node = Listpack(2, 1, 1, "f", 0, 2, 0, 0, "a", 4, 3, 1, 0, "b", 4, 0, 2, -1, 2, "g", "c", "h", "d", 8);
        RdbBytes value = Value().Length(1).String(Id(7, 1)).String(node).Lengths(2, 9, 0).Lengths(type >= 19 ? [7, 1, 8, 1, 3] : [])
            .Length(1).String("g").Lengths(7, 1).Lengths(type >= 19 ? [1] : [])
            .Length(type == 27 ? 2u : 1u).Raw(Id(7, 1)).Raw(Int64(1000)).Length(3).Raw(type == 27 ? [.. Id(9, 0), .. Int64(0), 1] : [])
            .Length(1).String("ada").Raw(Int64(2000)).Raw(type >= 21 ? Int64(1500) : []).Length(1).Raw(Id(7, 1))
            .Raw(type == 27 ? [1, .. Id(9, 0)] : []);
        return (type >= 26 ? value.Lengths(100, 100, 1).String("producer").Length(1).String("m").Lengths(7, 1, 1, 0) : value).WithoutEnd();
    }
}
