using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Commands.Shards;

/// <summary>Keys that expire while a call on several shards runs. The first character of a key is its shard.</summary>
public sealed class RemoteExpiryTests : IDisposable
{
    private readonly ShardedRig _rig = new(static (_, key) => key[0] - '0');

    /// <summary>The conflicts that <see cref="Call"/> causes before the attempt that is tested.</summary>
    private int _restarts;

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("0b", false)]
    [InlineData("0b", true)]
    [InlineData("2b", false)]
    [InlineData("2b", true)]
    public void A_read_sees_keys_expire_in_their_order(string later, bool isLarge)
    {
        Batch("SET 1a x PX 10", $"SET {later} x PX 11");
        Assert.Equal("[[nil nil]]", Call(isLarge, afterFetch: () => Advance(20), afterEvaluation: null, $"MGET {later} 1a"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_hash_ends_with_its_last_field(bool isLarge)
    {
        Batch("HSET 1h f v g v", "HPEXPIRE 1h 10 FIELDS 2 f g", "HSET 1kept f v g v", "HPEXPIRE 1kept 10 FIELDS 1 f");
        Assert.Equal("[0 0 1]", Call(isLarge, afterFetch: () => Advance(20), afterEvaluation: null, "EXISTS 1h", "HLEN 1h", "HLEN 1kept"));
    }

    [Theory]
    [InlineData(false, "[0]", "PERSIST 1a")]
    [InlineData(true, "[0]", "PERSIST 1a")]
    [InlineData(true, "[0]", "PEXPIRE 1a 5000")]
    [InlineData(true, "[0]", "COPY 1a 0copy")]
    [InlineData(true, "[0 OK]", "DEL 1a", "SET 0b x")]
    [InlineData(true, "[0 1]", "EXISTS 1a", "DEL 1b")]
    public void No_change_depends_on_a_key_that_has_expired_before_the_commit(bool isLarge, string expected, params string[] commands)
    {
        Batch("SET 1a x PX 10", "SET 1b x");
        Assert.Equal(expected, Call(isLarge, afterFetch: null, afterEvaluation: () => Advance(20), commands));
        Assert.Equal("[0]", Batch("EXISTS 1a"));
    }

    [Theory]
    [InlineData(false, "[1]")]
    [InlineData(true, "[0]")]
    public void A_large_read_precedes_an_expiry_unless_another_call_has_seen_it(bool isSeen, string expected)
    {
        Batch("HSET 1h f v", "HPEXPIRE 1h 10 FIELDS 1 f");
        Assert.Equal(expected, Call(isLarge: true, afterFetch: null, Expire, "EXISTS 1h"));

        void Expire()
        {
            Advance(20);
            if (isSeen)
                _rig.Shards[1].Store.AbsentKeysOf(0).Fetch("default", "1h"u8, KeyHash.Compute("1h"u8));
        }
    }

    [Fact]
    public void A_large_call_notices_that_an_expired_key_was_replaced()
    {
        Batch("SET 1a x PX 10");
        Assert.Equal("[y]", Call(isLarge: true, afterFetch: () => Advance(20), () => _rig.Shards[1].Run("SET", "1a", "y"), "GET 1a"));
    }

    [Fact]
    public void A_shard_whose_clock_is_behind_accepts_an_expiry_only_when_it_has_reached_it()
    {
        Batch("SET 1a x PX 10");
        Assert.Equal("[nil]", Call(isLarge: true, afterFetch: () => _rig.Shards[0].NowMs += 20, CatchUp, "GET 1a"));
        Assert.Equal(_restarts, _rig.Conflicts);

        void CatchUp()
        {
            byte[] bytes = _rig.Parts.Single(static part => part.Shard == 1).Bytes;
            Transaction transaction = _rig.Shards[1].Begin();
            Assert.False(PartLoader.TryLoad(transaction, bytes, PartCheck.Unlocked, out PartConflict conflict));
            transaction.End();
            Assert.True(conflict.IsEarly);
            _rig.Shards[1].NowMs += 20;
        }
    }

    [Theory]
    [InlineData("DEL", false, "9997")]
    [InlineData("EXISTS", false, "9997")]
    [InlineData("EXISTS", true, "9997")]
    [InlineData("MGET", false, "[nil nil nil x x ")]
    public void A_command_on_keys_that_keep_expiring_is_repeated_only_once(string command, bool areHashes, string expected)
    {
        string[] keys = [.. Enumerable.Range(1, 10_000).Select(static i => $"1k{i}")];
        foreach (string key in keys)
            _rig.Shards[1].Run(areHashes ? ["HSETEX", key, "PX", key[2..], "FIELDS", "1", "f", "x"] : ["SET", key, "x", "PX", key[2..]]);
        (_rig.OnFetched, _rig.OnEvaluated) = (_ => Advance(1), () => Advance(1));
        Assert.StartsWith(expected, Reply.Parse(_rig.Run([command, .. keys])).ToPlainText(), StringComparison.Ordinal);
        Assert.Equal(1, _rig.Conflicts);
    }

    [Fact]
    public void An_expiring_hash_and_the_reads_of_a_large_call_have_their_golden_form()
    {
        Assert.Equal((4, 5), ((int)KeyRead.PresentUntilExpiry, (int)KeyRead.Expired));
        _rig.Shards[1].NowMs = 1;
        _rig.Shards[1].Run("HSETEX", "1h", "PX", "9", "FIELDS", "1", "f", "x");
        PooledBuffer reply = PooledBuffer.Rent(64);
        Transaction transaction = _rig.Shards[1].Begin();
        KeyFetches.Serve(transaction, Convert.FromHexString("01" + "0764656661756C74" + "023168" + "08" + "0000000000000000" + "0000"), reply);
        transaction.End();

        // The type, no expiry, the stored bytes, the last field's expiry, two items, no tree, and no contents.
        Assert.Matches("^0104.{16}" + "06" + "00" + "(..){1,2}" + "0A" + "02" + "00" + "00$", Convert.ToHexString(reply.Span));
        reply.Release();
    }

    /// <summary>Runs commands as one call. A large one also reads many keys of shard 2, and is restarted before the actions run.</summary>
    private string Call(bool isLarge, Action? afterFetch, Action? afterEvaluation, params string[] commands)
    {
        _restarts = isLarge ? 1 : 0;
        _rig.OnFetched = shard =>
        {
            if (shard == 2 && _rig.Conflicts < _restarts)
                _rig.Shards[2].Run("SET", "2k0", "x");
            if (shard == 1 && _rig.Conflicts == _restarts)
                Interlocked.Exchange(ref afterFetch, null)?.Invoke();
        };
        _rig.OnEvaluated = () =>
        {
            if (_rig.Conflicts == _restarts)
                Interlocked.Exchange(ref afterEvaluation, null)?.Invoke();
        };
        string padding = string.Join(' ', Enumerable.Range(0, isLarge ? 100 : 1).Select(static i => $"2k{i}"));
        string reply = Batch(["EXISTS 1first", .. commands, $"EXISTS {padding}"]);
        Assert.True(afterFetch is null && afterEvaluation is null);
        (_rig.OnFetched, _rig.OnEvaluated) = (null, null);
        return $"[{reply[3..reply.LastIndexOf(' ')]}]";
    }

    private string Batch(params string[] commands) => Reply.Parse(
        _rig.Run(["GRID.BATCH", "ATOMIC", "0", .. commands.SelectMany(static command => new[] { "default", Encode(command) })])).ToPlainText();

    private static string Encode(string command) => Encoding.Latin1.GetString(CommandRig.Encode(command.Split(' ')));

    private void Advance(int ms) => Array.ForEach(_rig.Shards, shard => shard.NowMs += ms);
}
