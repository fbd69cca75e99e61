using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Shards;
using Grid.Formats.Buffers;
using Grid.Resp.Scripting;
using Grid.Silo;
using Grid.Storage;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Commands.Shards;

/// <summary>What calls on several shards fetch, and what they validate. The first character of a key is its shard.</summary>
public sealed class RemoteViewTests : IDisposable
{
    private const int LargeCount = 30_000;

    private static readonly CommandTable Commands =
        CommandTable.Standard.With(new ScriptCommands(NullLogger.Instance, new FakeTimeProvider(), static () => new GridOptions()).Commands);

    private readonly ShardedRig _rig = new(static (_, key) => key[0] - '0', CommandHost.Default with { Commands = static () => Commands });

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("MSET 0a 1 1a 2 2a 3", 0)]
    [InlineData("MGET 0a 1a 2a 2b", 1)]
    [InlineData("LMOVE 1list 2list RIGHT LEFT", 2)]
    [InlineData("ZPOPMIN 1zset", 1)]
    [InlineData("ZADD 1zset 5 new 7 m99", 3)]
    [InlineData("SMISMEMBER 1set m5 m17000 none", 2)]
    [InlineData("SPOP 1set", 2)]
    [InlineData("SRANDMEMBER 1set 20", 2)]
    [InlineData("LRANGE 1list 20000 20100", 2)]
    [InlineData("DEL 1list 1set 1zset 1text", 1)]
    [InlineData("RENAME 1list 1other", 2)]
    public void A_command_fetches_only_a_small_part_of_large_values(string command, int rounds)
    {
        string[] members = [.. Enumerable.Range(0, LargeCount).Select(static i => $"m{i}")];
        CommandRig owner = _rig.Shards[1];
        if (command.Contains("1list", StringComparison.Ordinal))
            owner.Run(["RPUSH", "1list", .. members]);
        if (command.Contains("1set", StringComparison.Ordinal))
            owner.Run(["SADD", "1set", .. members]);
        if (command.Contains("1zset", StringComparison.Ordinal))
            owner.Run(["ZADD", "1zset", .. members.SelectMany(static member => new[] { member[1..], member })]);
        owner.Run("SETRANGE", "1text", "100000", "x");
        Assert.False(Reply.Parse(_rig.Run(command.Split(' '))).IsError);
        Assert.Equal(rounds, _rig.Rounds);
        Assert.InRange(_rig.FetchedBytes + _rig.Parts.Sum(static part => part.Bytes.Length), 1, 4000);
    }

    [Fact]
    public void Reading_a_whole_collection_takes_few_rounds()
    {
        _rig.Shards[1].Run(["RPUSH", "1list", .. Enumerable.Range(0, LargeCount).Select(static i => $"m{i}")]);
        Assert.Equal("OK", Text("RENAME", "1list", "2list"));
        Assert.InRange(_rig.Rounds, 2, 5);
        Assert.Equal($"[{LargeCount} m29999 0]", Batch("LLEN 2list", "LINDEX 2list -1", "EXISTS 1list"));
    }

    [Fact]
    public void A_script_gets_its_declared_keys_in_one_round_and_then_those_that_it_names_itself()
    {
        const string Script = """
            local id = redis.call('INCR', KEYS[1])
            for _, shard in ipairs{'0', '1', '2'} do redis.call('HSET', shard .. 'job' .. id, 'state', 'waiting') end
            return redis.call('LPUSH', KEYS[2], id)
            """;
        _rig.Run("SET", "1id", "41");
        Assert.Equal("1", Text("EVAL", Script, "3", "1id", "2wait", "2unused"));
        Assert.Equal(2, _rig.Rounds);
        Assert.Equal("[waiting waiting waiting [42]]", Batch("HGET 0job42 state", "HGET 1job42 state", "HGET 2job42 state", "LRANGE 2wait 0 -1"));
    }

    [Fact]
    public void A_script_that_would_loop_on_a_guess_is_stopped_and_run_again()
    {
        _rig.Run("SET", "1ready", "yes");
        Assert.Equal("done", Text("EVAL", "while not redis.call('GET', '1ready') do end return 'done'", "0"));
    }

    [Theory]
    [InlineData("MGET 1a 2a", "[2 2]")]
    [InlineData("EVAL return(redis.call('GET','1a')==redis.call('GET','2a'))or(error('torn')) 0", "1")]
    [InlineData("COPY 1a 2a REPLACE", "1")]
    public void A_result_or_an_error_from_a_mix_of_states_is_discarded(string command, string expected)
    {
        _rig.Run("MSET", "1a", "1", "2a", "1");
        AfterFetchOf(1, () => Array.ForEach(["1a", "2a"], key => _rig.OwnerOf(key).Run("SET", key, "2")));
        Assert.Equal((expected, 1), (Text(command.Split(' ')), _rig.Conflicts));
        Assert.Equal("[2 2]", Text("MGET", "1a", "2a"));
    }

    [Fact]
    public void A_read_notices_a_missing_key_that_existed_in_between()
    {
        AfterFetchOf(1, () => Array.ForEach<string[]>([["SET", "1a", "1"], ["DEL", "1a"]], command => _rig.Shards[1].Run(command)));
        Assert.Equal(("[nil nil]", 1), (Text("MGET", "1a", "2a"), _rig.Conflicts));
    }

    [Fact]
    public void A_read_of_more_missing_keys_than_a_shard_usually_remembers_completes()
    {
        string[] keys = [.. Enumerable.Range(0, (2 * AbsentKeys.GenerationKeys) + 1).Select(static i => $"1k{i}")];
        Assert.Equal(("0", 0), (Text(["EXISTS", .. keys]), _rig.Conflicts));
    }

    [Theory]
    [InlineData(false, "[OK]")]
    [InlineData(true, "0")]
    public void A_watched_missing_key_must_stay_missing_until_it_is_locked(bool isWrittenInBetween, string expected)
    {
        string version = Reply.Parse(_rig.Shards[1].Run("GRID.WATCH", "1a")).Text!;
        if (isWrittenInBetween)
            AfterFetchOf(1, () => Array.ForEach<string[]>([["SET", "1a", "1"], ["DEL", "1a"]], command => _rig.Shards[1].Run(command)));
        Assert.Equal(expected, Text("GRID.BATCH", "MULTI", "1", "default", "1a", "VERSION", version, "default", Encode("SET 1a 2")));
    }

    [Fact]
    public void A_collection_that_changes_between_two_rounds_is_not_mixed()
    {
        _rig.Shards[1].Run(["RPUSH", "1list", .. Enumerable.Range(0, 1000).Select(static i => $"{i}")]);
        AfterFetchOf(1, () => _rig.Shards[1].Run("LPOP", "1list"));
        Assert.Equal("[1 501]", Batch("LINDEX 1list 0", "LINDEX 1list 500"));
        Assert.Equal(0, _rig.Conflicts);
    }

    [Theory]
    [InlineData("DEL", false)]
    [InlineData("EXISTS", false)]
    [InlineData("MGET", true)]
    public void A_call_on_many_keys_fetches_their_contents_only_if_it_may_use_them(string command, bool usesContents)
    {
        string[] keys = [.. Enumerable.Range(0, 100).Select(static i => $"1k{i}")];
        Batch([.. keys.Select(static (key, i) => $"{(i % 2 == 0 ? "SET" : "RPUSH")} {key} {new string('x', 1000)}")]);
        _rig.Run([command, .. keys]);
        Assert.Equal((1, usesContents), (_rig.Rounds, _rig.FetchedBytes > 5000));
    }

    [Fact]
    public void A_call_on_many_keys_can_read_those_that_it_has_tested()
    {
        string[] keys = [.. Enumerable.Range(0, 100).Select(static i => $"1k{i}")];
        Batch("SET 1k0 a", "RPUSH 1k1 b");
        Assert.Equal("[2 a [b]]", Batch($"EXISTS {string.Join(' ', keys)}", "GET 1k0", "LRANGE 1k1 0 -1"));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Reads_of_missing_keys_do_not_end_a_watch(int watchingShard)
    {
        string version = Reply.Parse(Encoding.Latin1.GetString(_rig.Run(_rig.Shards[watchingShard], CommandRig.Encode("GRID.WATCH", "1a")))).Text!;
        for (int generation = 0; generation < 3; generation++)
            _rig.Run(["MGET", generation == 0 ? "1a" : "1b", .. Enumerable.Range(0, AbsentKeys.GenerationKeys).Select(i => $"1k{generation}:{i}")]);
        Assert.Equal("[OK]", Text("GRID.BATCH", "MULTI", "1", "default", "1a", "VERSION", version, "default", Encode("SET 1a 2")));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Only_a_user_who_may_write_can_make_writers_wait(bool mayWrite)
    {
        CommandRig home = _rig.Shards[0];
        (home.Principal, home.Host) = (1, home.Host with { Permissions = (_, _) => mayWrite ? KeyAccess.All : KeyAccess.Read });
        Transaction transaction = home.Begin();
        Assert.Equal((byte)':', home.Evaluate(CommandRig.Encode("GRID.RESERVE", "0a", "1", "0", "100"))[0]);
        home.Evaluate(CommandRig.Encode("GRID.PRIORITY", "1", Encode("GET 1a")));
        Assert.Equal((mayWrite, mayWrite), (transaction.Reservation is not null, transaction.PriorityMs is not null));
        transaction.End();
    }

    [Fact]
    public void A_shard_counts_the_growth_of_a_string_that_was_replaced_without_a_read()
    {
        _rig.Run("SET", "1a", new string('x', 1000));
        _rig.Run("SET", "1a", "");
        _rig.Shards[1].Run("SET", "1a", new string('x', 1000));
        Transaction transaction = _rig.Shards[1].Begin();
        Assert.True(PartLoader.TryLoad(transaction, _rig.Parts[0].Bytes, PartCheck.Locking, out _));
        Assert.InRange(transaction.GrowthOf("default").Bytes, -1100, -900);
        transaction.End();
    }

    [Fact]
    public void A_call_that_writes_too_much_changes_nothing()
    {
        _rig.Shards[1].Run(["RPUSH", "1list", .. Enumerable.Repeat(new string('x', 1 << 20), 2)]);
        Assert.StartsWith("LIMIT a call on several shards can write at most", Batch([.. Enumerable.Range(0, 32).Select(static i => $"COPY 1list 2copy{i}")]));
        Assert.Equal("0", Text("EXISTS", "2copy0"));
    }

    [Fact]
    public void Fetches_and_parts_have_their_golden_form()
    {
        Batch("SET 1a x", "RPUSH 1b y", "RPUSH 1m z");
        byte[] command = CommandRig.Encode(
            "GRID.BATCH", "ATOMIC", "0", "default", Encode("MGET 1a 1none"), "default", Encode("LPUSH 1b w"), "default", Encode("RENAME 1m 1n"));
        Transaction home = _rig.Shards[0].Begin(), participant = _rig.Shards[1].Begin();
        _rig.Shards[0].Evaluate(command);
        RemoteView view = home.Remote!;
        home.End();
        byte[] request = view.TakeFetches().Single().Request;
        PooledBuffer reply = PooledBuffer.Rent(64);
        KeyFetches.Serve(participant, request, reply);
        participant.End();
        Assert.Equal(
            "010764656661756C7402316100000000000000000000000005316E6F6E6500000000000000000000000002316201000000000000000000000002316D" +
            "0000000000000000000000",
            Convert.ToHexString(request));
        Assert.Equal(
            "0103010000000000000000001000017801FDFFFFFFFF0F00000401000000000000000200180100030001790004010000000000000002001801000300017A00",
            Convert.ToHexString(reply.Span));
        reply.Release();
        Batch("MGET 1a 1none", "LPUSH 1b w", "RENAME 1m 1n", "SET 1c v");
        Assert.Equal(
            "02060764656661756C74023161010100000000000000000005316E6F6E6502FDFFFFFFFF0F000000000231620101000000000000000104020000030000" +
            "00000000000501000001770002316D0101000000000000000100FF0100E8FFFFFFFFFFFFFF000002316E02FCFFFFFFFF0F00000100020100180000000000" +
            "0000000002316300010100000010000000000000000176030400",
            Convert.ToHexString(_rig.Parts.Single().Bytes));
    }

    private static string Encode(string command) => Encoding.Latin1.GetString(CommandRig.Encode(command.Split(' ')));

    private string Text(params ReadOnlySpan<string> command) => Reply.Parse(_rig.Run(command)).ToPlainText();

    private string Batch(params string[] commands) =>
        Text(["GRID.BATCH", "ATOMIC", "0", .. commands.SelectMany(static command => new[] { "default", Encode(command) })]);

    private void AfterFetchOf(int shard, Action change) => _rig.OnFetched = fetched =>
    {
        if (fetched != shard)
            return;
        _rig.OnFetched = null;
        change();
    };
}
