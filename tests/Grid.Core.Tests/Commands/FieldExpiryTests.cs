using System.Text;
using Grid.Formats.Collections;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Checks the expiry of hash fields in the engine, where nothing removes the expired ones.</summary>
public sealed class FieldExpiryTests : IDisposable
{
    private readonly CommandRig _rig = new();

    public void Dispose() => _rig.Dispose();

    /// <summary>The expected replies are those of Valkey 9.1.</summary>
    [Theory]
    [InlineData("HEXPIRE h 100 FIELDS 2 a x", "[1 -2]")]
    [InlineData("HEXPIRE none 100 FIELDS 1 a", "[-2]")]
    [InlineData("HEXPIRE h 0 FIELDS 2 a a", "[2 -2]")]
    [InlineData("HEXPIRE h 100 FIELDS 1 a; HEXPIRE h 200 GT FIELDS 2 a b", "[1 0]")]
    [InlineData("HEXPIRE h 100 FIELDS 1 a; HEXPIRE h 200 LT FIELDS 2 a b", "[0 1]")]
    [InlineData("HEXPIRE h 100 FIELDS 1 a; HEXPIRE h 200 NX FIELDS 2 a b", "[0 1]")]
    [InlineData("HPEXPIREAT h 5000000000600 FIELDS 1 a; HEXPIRETIME h FIELDS 3 a b x", "[5000000001 -1 -2]")]
    [InlineData("HEXPIRE h 100 FIELDS 1 a; HINCRBY h a 1; HINCRBYFLOAT h a 1; HTTL h FIELDS 1 a", "[100]")]
    [InlineData("HEXPIRE h 100 FIELDS 2 a b; HSET h a 1; HSETEX h KEEPTTL FIELDS 1 b 2; HTTL h FIELDS 2 a b", "[-1 100]")]
    [InlineData("HEXPIRE h 100 FIELDS 1 a; HPERSIST h FIELDS 3 a b x", "[1 -1 -2]")]
    [InlineData("EXPIRE h 50; HEXPIRE h 100 FIELDS 1 a; TTL h", "50")]
    [InlineData("HGETEX h PX 7 FIELDS 1 a; RENAME h r; COPY r c; HPTTL c FIELDS 1 a", "[7]")]
    [InlineData("HGETEX h EX 0 FIELDS 2 a a", "[1 nil]")]
    [InlineData("HGETDEL h FIELDS 3 a b a", "[1 2 nil]")]
    [InlineData("HSETEX h FNX FIELDS 2 a 1 x 2", "0")]
    [InlineData("HSETEX h XX FXX FIELDS 2 a 1 b 2", "1")]
    [InlineData("HSETEX h NX FIELDS 1 x 1", "0")]
    [InlineData("HSETEX h EX 0 FIELDS 3 a 1 b 2 x 3; EXISTS h", "0")]
    [InlineData("HEXPIRE h 1 FIELDS 1 a; TYPE h", "hash")]
    [InlineData("HEXPIRE h -1 FIELDS 1 a", "ERR invalid expire time in 'hexpire' command")]
    [InlineData("HEXPIRE h 1 FIELDS 2 a", "ERR numfields should be greater than 0 and match the provided number of fields")]
    [InlineData("HSETEX h EX 1 KEEPTTL FIELDS 1 a 1", "ERR syntax error")]
    public void The_last_of_some_commands_replies(string commands, string expected) => Assert.Equal(expected, Run($"HSET h a 1 b 2; {commands}"));

    [Theory]
    [InlineData(1, 4)]
    [InlineData(2, 300)]
    public void Every_read_shows_exactly_the_live_fields(int seed, int fields)
    {
        Random random = new(seed);
        SortedDictionary<string, (string Value, long Expiry)> model = new(StringComparer.Ordinal);
        for (int step = 0; step < 2000; step++)
        {
            (string field, long expiry) = ($"f{random.Next(fields)}", _rig.NowMs + 1 + random.Next(3 * fields));
            bool exists = model.TryGetValue(field, out (string Value, long Expiry) old);
            (string command, string reply, (string, long)? next) = random.Next(12) switch
            {
                0 => ($"HSET h {field} {step}", exists ? "0" : "1", ($"{step}", 0)),
                1 => ($"HDEL h {field}", exists ? "1" : "0", default((string, long)?)),
                2 => ($"HINCRBY h {field} 0", old.Value ?? "0", (old.Value ?? "0", old.Expiry)),
                3 => ($"HGETEX h PERSIST FIELDS 1 {field}", $"[{old.Value ?? "nil"}]", exists ? (old.Value!, 0) : null),
                < 7 => ($"HPEXPIREAT h {expiry} FIELDS 1 {field}", exists ? "[1]" : "[-2]", exists ? (old.Value!, expiry) : null),
                _ => ($"HSETEX h PXAT {expiry} FIELDS 1 {field} {step}", "1", ($"{step}", expiry)),
            };
            Assert.Equal(reply, Run(command));
            model.Remove(field);
            if (next is { } kept)
                model[field] = kept;
            _rig.NowMs += random.Next(5);
            foreach ((string expired, _) in model.Where(pair => pair.Value.Expiry != 0 && pair.Value.Expiry <= _rig.NowMs).ToArray())
                model.Remove(expired);
            Assert.Equal(($"{model.Count}", model.Count > 0 ? "1" : "0"), (Run("HLEN h"), Run("EXISTS h")));
            if (step % 20 == 0)
                AssertFields([.. model.SelectMany(static pair => new[] { pair.Key, pair.Value.Value })]);
        }
    }

    [Fact]
    public void Expired_fields_do_not_keep_a_key_alive()
    {
        Run("HSETEX h PX 5 FIELDS 1 a 1; HSET h b 2; HSETEX all PX 5 FIELDS 2 a 1 b 2; RPUSH l h");
        _rig.NowMs += 5;
        Assert.Equal("[nil 2]", Run("SORT l BY nosort GET *->a GET *->b"));
        Assert.Equal(["h"], Reply.Parse(_rig.Run("GRID.KEYS", new string('\0', 8), "10", "*", "hash")).Items![1].Texts);
        Assert.Equal("none", Run("HDEL h b; TYPE h"));
    }

    [Fact]
    public void A_scan_misses_no_field_if_the_layout_changes_between_its_pages()
    {
        _rig.Run(["HSET", "h", .. Enumerable.Range(0, 400).Select(static i => $"f{i}")]);
        Reply first = Reply.Parse(_rig.Run("HSCAN", "h", "0", "NOVALUES"));
        Run("HEXPIRE h 100 FIELDS 1 f0");
        Reply rest = Reply.Parse(_rig.Run("HSCAN", "h", first.Items![0].Text!, "COUNT", "1000", "NOVALUES"));
        Assert.Equal(200, first.Items[1].Texts.Union(rest.Items![1].Texts).Count());
    }

    [Fact]
    public void The_stored_layout_is_golden()
    {
        const string Time = "0000048C27395258", Never = "0000000000000000";
        Run("HSET h b 2; HSETEX h PXAT 5000000000600 FIELDS 1 a 1");
        CollectionPiece piece = CollectionPiece.Read(Encoding.Latin1.GetBytes(Run("GRID.PIECE h 0")));
        Assert.Equal((6, $"0A00{Time}6100" + $"02016109{Time}31" + $"02016209{Never}32"), ((int)piece.Type, Convert.ToHexString(piece.Items)));
    }

    /// <summary>Redis 8.8 and Valkey 9.1 restore these payloads with the same expiries.</summary>
    [Theory]
    [InlineData("DUMP h", "18" + "585239278C040000" + "02" + "0101610131" + "0001620132" + "0C00")]
    [InlineData("DUMP h VALKEY", "16" + "02" + "01610131585239278C040000" + "01620132FFFFFFFFFFFFFFFF" + "5000")]
    public void A_dump_has_the_live_fields_in_the_encoding_of_either_server(string command, string expected)
    {
        Run("HSET h b 2; HSETEX h PXAT 5000000000600 FIELDS 1 a 1; HSETEX h PX 1 FIELDS 1 gone 3");
        _rig.NowMs++;
        string payload = Run(command);
        Assert.Equal(expected, Convert.ToHexString(Encoding.Latin1.GetBytes(payload[..^8])));
        _rig.Run("RESTORE", "copy", "0", payload);
        Assert.Equal("[5000000000600 -1 -2]", Run("HPEXPIRETIME copy FIELDS 3 a b gone"));
    }

    private void AssertFields(string[] expected)
    {
        Assert.Equal(expected, Texts("HGETALL h"));
        Assert.Equal(expected.Where(static (_, i) => i % 2 == 0), Texts("HRANDFIELD h 1000").Order(StringComparer.Ordinal));
        List<string> scanned = [], paged = [];
        for (string[] page = ["0"]; (page = Texts($"HSCAN h {page[0]}")).Length > 0;)
        {
            scanned.AddRange(page[1..]);
            if (page[0] == "0")
                break;
        }

        for (string[] page = ["1"]; page[0] == "1"; paged.AddRange(page[1..]))
            page = Texts(paged.Count == 0 ? "GRID.ITEMS h hash 3" : $"GRID.ITEMS h hash 3 {paged[^2]}");
        Assert.Equal(expected, scanned);
        Assert.Equal(expected, paged);
    }

    private string[] Texts(string command) => [.. Reply.Parse(_rig.Run(command.Split(' '))).Texts];

    private string Run(string commands) =>
        commands.Split("; ").Select(command => Reply.Parse(_rig.Run(command.Split(' '))).ToPlainText()).ToArray()[^1];
}
