using System.Buffers;
using System.Text;
using Grid.Following.Links;
using Grid.Following.Psync;
using Grid.Formats.Following;
using Grid.Formats.Rdb;
using Grid.Formats.Vcs;
using Xunit;

namespace Grid.Tests.Psync;

public sealed class StreamDecoderTests
{
    private const long Start = 1000;

    private readonly CommandRound _round = new();
    private readonly StaleKeys _stale = new();

    [Theory]
    [InlineData(false, 1)]
    [InlineData(false, 1000)]
    [InlineData(true, 1)]
    [InlineData(true, 1000)]
    public void Groups_end_at_decoded_offsets_however_the_input_is_split(bool isCompressed, int chunkBytes)
    {
        string[][] groups = [["INCR k0"], ["multi", "RENAME k1 k2", "SELECT 1", "DEL k3", "exec"], ["PING"], ["INCR k0"]];
        byte[] plain = Encode([.. groups.SelectMany(static group => group)]);
        using StreamDecoder decoder = Create();
        foreach (byte[] chunk in (isCompressed ? Compress(plain) : plain).Chunk(chunkBytes))
        {
            decoder.Feed(chunk);
            Assert.Equal(StreamPause.NeedsInput, decoder.Read(_round, long.MaxValue));
        }

        Assert.Equal(["a: INCR k0 [0]", "a: RENAME k1 k2; b: DEL k3 [1 2 3]", " []", "b: INCR k0 [0]"], Groups());
        Assert.Equal(Start + Encode([.. groups[0], .. groups[1]]).Length, _round.EndOf(1).Offset);
        Assert.Equal(Start + plain.Length, decoder.Position.Offset);
        Assert.Equal(new StreamContext("id", 0), StreamContext.Read(_round.EndOf(0).Context));
        Assert.Equal(new StreamContext("id", 1), StreamContext.Read(_round.EndOf(1).Context));
    }

    [Theory]
    [InlineData("SET k0 v NX GET PXAT 5", "a: SET k0 v PXAT 5 [0]")]
    [InlineData("DELEX k1 IFEQ v", "a: DEL k1 [1]")]
    [InlineData("XADD k1 KEEPREF MAXLEN ~ 5 LIMIT 9 1-1 f v", "a: XADD k1 MAXLEN 5 1-1 f v [1]")]
    [InlineData("MOVE k1 1", "b: DEL k1; a: GRID.MOVE k1 b [1]")]
    [InlineData("MOVE k1 2", "a: DEL k1 [1]")]
    [InlineData("COPY k1 k2 DB 1", "a: COPY k1 k2 KEYSPACE b REPLACE [1 2]")]
    [InlineData("COPY k1 k2 DB 2", " []")]
    [InlineData("SORT k1 DESC STORE k2", "a: SORT k1 DESC STORE k2 [1 2]")]
    [InlineData("SET k0 v PXAT 5 IFNE other", "a: SET k0 v PXAT 5 [0]")]
    [InlineData("XADD k1 ACKED IDMP p m MAXLEN = 5 LIMIT 9 1-1 f v", "a: XADD k1 ACKED MAXLEN 5 1-1 f v [1]")]
    [InlineData("XADD k1 IDMP p m MAXLEN 0 * f v", " []")]
    [InlineData("XADD k1 IDMPAUTO p * f v", " []")]
    [InlineData("XTRIM k1 MINID 5 DELREF", "a: XTRIM k1 MINID 5 DELREF [1]")]
    [InlineData("XCFGSET k1 IDMP-MAXSIZE 5", " []")]
    [InlineData("HSETEX k1 FIELDS 1 FIELDS v PXAT 5 FNX", "a: HSETEX k1 PXAT 5 FNX FIELDS 1 FIELDS v [1]")]
    [InlineData("HPEXPIREAT k1 5 FIELDS 1 f XX", "a: HPEXPIREAT k1 5 XX FIELDS 1 f [1]")]
    [InlineData("PFCOUNT k1", " []")]
    [InlineData("PUBLISH channel text", " []")]
    [InlineData("SWAPDB 2 3", " []")]
    public void A_command_is_translated(string command, string expected)
    {
        Read(Create(), command);
        Assert.Equal([expected], Groups());
        Assert.True(_stale.IsEmpty);
    }

    [Theory]
    [InlineData("SORT k1 BY w* STORE k2", "k2")]
    [InlineData("SORT k1 ALPHA STORE k2", "k2")]
    [InlineData("GEOSEARCHSTORE k2 k1 FROMMEMBER m BYRADIUS 1 km COUNT 1 ANY", "k2")]
    [InlineData("GEORADIUS k1 1 1 1 km STOREDIST k2", "k2")]
    [InlineData("XTRIM k1 MINID = 1-0 ACKED", "k1")]
    [InlineData("SELECT 2,MOVE k1 0", "k1")]
    [InlineData("SET  v", "")]
    public void A_key_is_stale_if_the_stream_does_not_determine_it(string commands, string key)
    {
        Read(Create(), commands.Split(','));
        Assert.Equal([key], _stale.Take(maxCount: 10, omitted: false).Select(static stale => Encoding.ASCII.GetString(stale.Key)));
    }

    [Theory]
    [InlineData("JSON.SET")]
    [InlineData("EVAL")]
    [InlineData("GRID.LOAD")]
    public void An_unknown_command_pauses_the_stream_until_its_keys_are_known(string name)
    {
        using StreamDecoder decoder = Create();
        Assert.Equal(StreamPause.NeedsKeys, Read(decoder, "INCR k0", "MULTI", "INCR k1", $"{name} k2 x", "EXEC"));
        Assert.Equal(["a: INCR k0 [0]"], Groups());
        decoder.Skip(["k2"u8.ToArray()], _round);
        Assert.Equal(StreamPause.NeedsInput, decoder.Read(_round, long.MaxValue));
        Assert.Equal(["a: INCR k0 [0]", "a: INCR k1 [1 2]"], Groups());
        Assert.NotNull(_stale.Find("a", "k2"u8));
    }

    [Fact]
    public void A_database_is_left_out_only_if_the_operator_selected_others()
    {
        Read(Create(), "SELECT 2", "JSON.SET k0 x", "FLUSHDB");
        Assert.All(Groups(), static group => Assert.Equal(" []", group));
        FollowException stop = Assert.Throws<FollowException>(() => Read(Create(isWholeServer: true), "SELECT 2", "INCR k0"));
        Assert.Contains("database 2", stop.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, "SWAPDB 0 5")]
    [InlineData(false, "MULTI,FLUSHDB")]
    [InlineData(true, "FLUSHALL")]
    [InlineData(true, "RESTORE-ASKING k0 0 x")]
    public void What_the_stream_cannot_reproduce_needs_a_full_sync(bool isInCluster, string commands) =>
        Assert.Throws<ResyncException>(() => Read(Create(isInCluster), commands.Split(',')));

    [Fact]
    public void A_flush_ends_the_round()
    {
        using StreamDecoder decoder = Create();
        Assert.Equal(StreamPause.Clears, Read(decoder, "INCR k0", "FLUSHDB ASYNC", "FLUSHALL"));
        Assert.Equal(["a: INCR k0 [0]"], Groups());
        Assert.Equal(["a"], decoder.Cleared);
        Assert.Equal(StreamPause.Clears, decoder.Read(_round, long.MaxValue));
        Assert.Equal(["a", "b"], decoder.Cleared);
    }

    [Fact]
    public void A_limit_never_splits_a_transaction()
    {
        using StreamDecoder decoder = Create();
        decoder.Feed(Encode("MULTI", "INCR k0", "INCR k1", "EXEC", "INCR k2"));
        Assert.Equal(StreamPause.AtLimit, decoder.Read(_round, Start));
        Assert.Empty(Groups());
        Assert.Equal(StreamPause.AtLimit, decoder.Read(_round, Start + 1));
        Assert.Equal(["a: INCR k0; a: INCR k1 [0 1]"], Groups());
    }

    [Fact]
    public void Repeated_changes_of_functions_end_in_the_stored_state()
    {
        const string First = "#!lua\tname=first\n1", Second = "#!lua\tname=second\n2";
        byte[] stored = FunctionPayload.Write([Encoding.ASCII.GetBytes(Second)]);
        FunctionLibraries functions = FunctionLibraries.Of(stored);
        Read(Create(functions: functions), "FUNCTION FLUSH", $"FUNCTION LOAD {First}", $"function load REPLACE {Second}", "FUNCTION DELETE first");
        Assert.Equal(stored, functions.Payload);
        Assert.Contains($"GRID.LIBRARY {First}; grid.functions: SET libraries", Groups()[1], StringComparison.Ordinal);
    }

    private StreamDecoder Create(bool isInCluster = false, bool isWholeServer = false, FunctionLibraries? functions = null)
    {
        RecordingTarget target = new(isWholeServer: isWholeServer);
        SourceSettings settings = new(target.Link);
        CommandTranslator translator = new(settings, target, functions, _stale);
        return new StreamDecoder(settings, translator, isInCluster, Start, new StreamContext("id", 0));
    }

    private static byte[] Encode(params string[] commands) => Encoding.ASCII.GetBytes(string.Concat(commands
        .Select(static command => command.Split(' '))
        .Select(static words => $"*{words.Length}\r\n{string.Concat(words.Select(static word => $"${word.Length}\r\n{word}\r\n"))}")));

    private static byte[] Compress(byte[] plain)
    {
        ArrayBufferWriter<byte> wire = new();
        using VcsFrameWriter frame = new(wire, VcsStreamKind.Commands, VcsCodec.Lz4);
        frame.Write(plain);
        frame.Flush();
        return wire.WrittenSpan.ToArray();
    }

    private StreamPause Read(StreamDecoder decoder, params string[] commands)
    {
        decoder.Feed(Encode(commands));
        return decoder.Read(_round, long.MaxValue);
    }

    /// <summary>Returns each complete group as its commands and its shards.</summary>
    private string[] Groups() => [.. Enumerable.Range(0, _round.Groups).Select(group =>
    {
        FollowBatch batch = new();
        _round.CopyTo(group, batch);
        return $"{string.Join("; ", RecordingTarget.CommandsOf(batch))} [{string.Join(' ', _round.ShardsOf(group).ToArray())}]";
    })];
}
