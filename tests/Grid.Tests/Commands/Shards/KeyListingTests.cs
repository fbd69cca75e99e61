using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Shards;
using Grid.Resp.Scripting;
using Grid.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Commands.Shards;

/// <summary>The cost, the limits and the format of listings within a call. The first character of a key is its shard.</summary>
public sealed class KeyListingTests : IDisposable
{
    private static readonly CommandTable Commands =
        CommandTable.Standard.With(new ScriptCommands(NullLogger.Instance, new FakeTimeProvider(), static () => new GridOptions()).Commands);

    private readonly ShardedRig _rig;
    private CallLimits _limits = CallLimits.Default;

    public KeyListingTests() =>
        _rig = new(static (_, key) => key[0] - '0', CommandHost.Default with { Commands = static () => Commands, Limits = () => _limits });

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void A_script_that_scans_in_small_steps_finds_each_key_once_in_few_rounds()
    {
        const string Script = """
            local cursor, found = '0', 0
            repeat
                local page = redis.call('SCAN', cursor, 'MATCH', '?a*')
                cursor, found = page[1], found + #page[2]
                for _, key in ipairs(page[2]) do redis.call('DEL', key) end
            until cursor == '0'
            return found
            """;
        Fill("a", 1500);
        Fill("b", 1500);
        Assert.Equal(":4500\r\n", _rig.Run("EVAL", Script, "0"));
        Assert.InRange(_rig.Rounds, 2, 12);
        Assert.Equal((":4500\r\n", "*0\r\n"), (_rig.Run("GRID.DB.DBSIZE"), _rig.Run("GRID.DB.KEYS", "?a*")));
    }

    [Fact]
    public void Listing_takes_one_round_for_the_pages_and_one_for_the_keys()
    {
        Fill("a", 100);
        Assert.Equal(":300\r\n", _rig.Run("EVAL", "return redis.call('DEL', unpack(redis.call('KEYS', '*')))", "0"));
        Assert.Equal(2, _rig.Rounds);
    }

    [Theory]
    [InlineData("redis.call('FLUSHDB') return redis.call('EXISTS', '1k')",
        ">3\r\n-__grid__:audit\r\n$29\r\nFLUSHDB on keyspace 'default'\r\n:0\r\n")]
    [InlineData("return redis.call('KEYS', '*')", "*1\r\n$2\r\n1k\r\n")]
    [InlineData("return redis.call('RANDOMKEY')", "$2\r\n1k\r\n")]
    [InlineData("redis.call('INCR', '2n') return redis.call('DBSIZE')", ":2\r\n")]
    public void A_call_lists_its_own_key(string script, string expected) =>
        Assert.Equal(expected, _rig.Run("EVAL", $"redis.call('SET', '1k', 'own') {script}", "0"));

    [Fact]
    public void A_match_that_exceeds_the_limit_leaves_no_steps_for_the_next_page()
    {
        Transaction transaction = _rig.Shards[1].Begin();
        transaction.Limits = _limits with { MaxSteps = 1000 };
        byte[] text = [.. Enumerable.Repeat((byte)'a', 5000)];
        Assert.Throws<CommandException>(() => transaction.IsMatch("*aaaaaaaaaab"u8, text));
        Assert.InRange(transaction.RemainingSteps, long.MinValue, 0);
        transaction.End();
    }

    [Fact]
    public void Expired_keys_are_not_listed()
    {
        _rig.Run("MSETEX", "2", "0gone", "1", "1gone", "1", "PX", "10");
        _rig.Run("SET", "2kept", "1");
        Array.ForEach(_rig.Shards, static shard => shard.NowMs += 10);
        Assert.Equal(("*1\r\n$5\r\n2kept\r\n", "$5\r\n2kept\r\n"), (_rig.Run("GRID.DB.KEYS", "*"), _rig.Run("GRID.DB.RANDOMKEY")));
    }

    [Theory]
    [InlineData("GRID.DB.SWAPDB default other", "SWAPDB moves the keys in one transaction")]
    [InlineData("GRID.DB.FLUSHDB", "a flush within a script or transaction can remove at most 200 keys")]
    [InlineData("GRID.DB.KEYS *", "a call can use at most 200 keys")]
    public void Too_many_keys_are_an_error_that_changes_nothing(string command, string error)
    {
        Fill("a", 100);
        _limits = _limits with { MaxKeys = 200 };
        Assert.StartsWith($"-LIMIT {error}", _rig.Run(command.Split(' ')), StringComparison.Ordinal);
        Assert.Equal(":300\r\n", _rig.Run("GRID.DB.DBSIZE"));
    }

    [Fact]
    public void A_pattern_that_exhausts_another_shards_steps_is_an_error()
    {
        _limits = _limits with { MaxSteps = 1000 };
        _rig.Shards[1].Run("SET", "1" + new string('a', 5000), "1");
        Assert.StartsWith("-LIMIT matching the pattern", _rig.Run("GRID.DB.KEYS", "*aaaaaaaaaab"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_swap_moves_a_large_collection_without_copying_it()
    {
        _rig.Shards[1].Run(["RPUSH", "1list", .. Enumerable.Range(0, 20_000).Select(static i => $"m{i}")]);
        _rig.Run("SADD", "1set", "x");
        _rig.Run("COPY", "1set", "1list", "KEYSPACE", "other");
        Assert.Equal("+OK\r\n", _rig.Run("GRID.DB.SWAPDB", "default", "other"));
        Assert.InRange(_rig.FetchedBytes + _rig.Parts.Sum(static part => part.Bytes.Length), 1, 4000);
        Assert.Equal("+set\r\n", _rig.Run("TYPE", "1list"));
        _rig.Shards[0].Keyspace = "other";
        Assert.Equal(":20000\r\n", _rig.Run("LLEN", "1list"));
    }

    [Fact]
    public void A_page_has_its_golden_bytes()
    {
        byte[] key = Convert.FromHexString("70616765" + "01" + "0200000000000000" + "8002" + "0764656661756C74" + "022A61");
        KeyPage page = KeyPage.Parse(key);
        Assert.Equal((1, 2UL, 256, "default"), (page.Shard, page.Start, page.Entries, page.Keyspace));
        Assert.Equal(key, page.ToKey());
        _rig.Run("MSET", "1a", "1", "1b", "1");
        Transaction transaction = _rig.Shards[1].Begin();
        Assert.Equal("01" + "02" + "0000000000000000" + "023161", Convert.ToHexString(page.Read(transaction)));
        transaction.End();
    }

    private void Fill(string prefix, int perShard)
    {
        foreach ((int index, CommandRig shard) in _rig.Shards.Index())
            shard.Run(["MSET", .. Enumerable.Range(0, perShard).SelectMany(i => new[] { $"{index}{prefix}{i}", "1" })]);
    }
}
