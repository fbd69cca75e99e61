using System.Diagnostics.Metrics;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Resp.Data;
using Grid.Resp.Sessions;
using Grid.Silo.Telemetry;
using Grid.Tests.Silo;
using Grid.Tests.Telemetry;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests which commands the port executes on real shard hosts without a call. The shard of d has a replica.</summary>
[Collection(Exclusive.Name)]
public sealed class DirectCommandTests : IDisposable
{
    private const int Shards = 4;

    private readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    private readonly RespRig _rig = new();
    private readonly RespRig.Client _client;
    private readonly HostRig[] _hosts;
    private readonly LocalShards _shards = new();
    private readonly HashSet<int> _shardsWithCalls = [];
    private bool _hasBug;

    public DirectCommandTests()
    {
        CommandHost commands = CommandHost.Default with { Limits = () => _hasBug ? throw new InvalidOperationException() : CallLimits.Default };
        _hosts = [.. Enumerable.Range(0, Shards).Select(shard => new HostRig(shard, replicas: shard == 0 ? 1 : 0, commands: commands))];
        Array.ForEach(_hosts, host => _shards.Add(host.Host));
        _rig.Primaries = CreatePrimaries(isPersisted: false);
        _client = _rig.Connect();
    }

    public void Dispose()
    {
        _rig.Dispose();
        Array.ForEach(_hosts, static host => host.Dispose());
        _services.Dispose();
    }

    [Theory]
    [InlineData(false, "")]
    [InlineData(true, "SET default,GET default,GET default,HSET default")]
    public void A_trace_listener_keeps_commands_direct_and_gets_the_spans_that_it_samples(bool isSampled, string expected)
    {
        using RecordedTrace trace = new(isSampled);
        _client.Send("SET a 1", "GET a", "GET b", "hset c f v");
        Assert.Empty(_rig.InFlight);
        Assert.Equal("+OK $1 1 $-1 :1", _client.Read());
        Assert.Equal(expected, string.Join(',', trace.Spans.Select(static span => span.DisplayName)));
    }

    [Fact]
    public void A_pipeline_on_primaries_without_replicas_runs_in_order_without_a_call()
    {
        _client.Send("GET a", "SET a 1", "GET a", "INCR b", "RENAME a e", "GET a", "HSET c f v", "HGET c f", "INCR c", "GET e");
        Assert.Empty(_rig.InFlight);
        Assert.Matches(@"^\$-1 \+OK \$1 1 :1 \+OK \$-1 :1 \$1 v -WRONGTYPE .* \$1 1$", _client.Read());
        Assert.Equal(1, _rig.Server.Counters.Errors["WRONGTYPE"]);
    }

    [Theory]
    [InlineData("LPUSH a x|LPUSH a y z|LPUSH a x", ":1 :3 :4")]
    [InlineData("HSET a f 1|HSET a g 2 f 3|HSET a g 4", ":1 :1 :0")]
    [InlineData("ZADD a 1 x|ZADD a 2 y|ZADD a INCR 2 x|ZADD a GT CH 1 x", ":1 :1 $1 3 :0")]
    public void Equal_commands_on_one_key_share_a_mutation(string commands, string replies)
    {
        _client.Send("SET e 1");
        long before = _hosts[1].Copy.Log.EndOffset;
        _client.Send(commands.Split('|'));
        Assert.Equal($"+OK {replies}", _client.Read());
        Assert.Equal(before + 1, _hosts[1].Copy.Log.EndOffset);
    }

    [Fact]
    public void A_failing_command_does_not_affect_the_others_of_its_sequence()
    {
        _client.Send("HSET a f 1", "HSET a g 2 h", "HSET a h 3", "HKEYS a");
        Assert.Equal(":1 -ERR wrong number of arguments for 'hset' command :1 *2 $1 f $1 h", _client.Read());
    }

    [Fact]
    public void A_write_that_needs_a_replica_is_a_call_and_so_are_the_commands_after_it()
    {
        _client.Send("SET a 1", "LPUSH d x", "STRLEN a");
        Assert.Equal(["LPUSH d", "STRLEN a"], _rig.InFlight);
    }

    [Fact]
    public void Gets_for_this_silo_need_no_call_when_others_are_in_between()
    {
        _shards.Remove(_hosts[3].Host);
        _client.Call("SET a 1", "SET b 2", "SET c 3");
        _client.Send("GET a", "GET c", "GET b", "GET g", "GET a");
        _client.Send("GET b");
        Assert.Equal(["GET c", "GET g"], _rig.InFlight);
        Assert.Equal("$1 1", _client.Read());
        Assert.Equal("$1 3 $1 2 $-1 $1 1 $1 2", _client.Call());
        Assert.Equal(6, _rig.Server.Counters.Commands.Single(static row => row.Command.Name == "GET").Calls);
    }

    [Theory]
    [InlineData("SET d 1|GET d|GET a", "SET d|GET d")]
    [InlineData("GET a|GET c|SET a 1|GET a", "GET c|SET a|GET a")]
    [InlineData("MSET d 1 a 2|GET b", "MSET d|GET b")]
    public void A_get_follows_the_calls_that_may_use_its_key(string commands, string calls)
    {
        _shards.Remove(_hosts[3].Host);
        _client.Send(commands.Split('|'));
        Assert.Equal(calls.Split('|'), _rig.InFlight);
    }

    [Fact]
    public void A_get_follows_a_declined_one_of_its_shard()
    {
        _hosts[0].Submit(Op.Set("d", "uncommitted") with { Keyspace = "default" });
        _client.Send("GET d", "GET h", "GET a", "SET a 5");
        Assert.Equal(["GET d", "GET h", "SET a"], _rig.InFlight);
        Assert.Equal("$-1 $-1 $-1 +OK", _client.Call());
    }

    [Theory]
    [InlineData("SET a 1|SET c 2|SET b 3", "+OK", "SET c|SET b")]
    [InlineData("SET a 1|SET d 2|SET b 3", "+OK", "SET d|SET b")]
    [InlineData("STRLEN a|STRLEN c|STRLEN b", ":0", "STRLEN c|STRLEN b")]
    public void Repeated_commands_become_calls_from_the_first_that_needs_another_silo(string commands, string replies, string calls)
    {
        _shards.Remove(_hosts[3].Host);
        _client.Send(commands.Split('|'));
        Assert.Equal(replies, _client.Read());
        Assert.Equal(calls.Split('|'), _rig.InFlight);
    }

    [Fact]
    public void Short_commands_do_not_leave_a_slow_thread()
    {
        _hosts[1].MsPerClockRead = 3;
        for (int i = 0; i < 30; i++)
            _client.Send([.. Enumerable.Range(0, 16).Select(member => $"ZADD a {i} {member}")]);
        Assert.Empty(_rig.InFlight);
        Assert.Equal(0, _hosts[1].CpuTimeReads);
    }

    [Fact]
    public void A_long_command_leaves_a_slow_thread()
    {
        foreach (int[] members in Enumerable.Range(0, 10_000).Chunk(2500))
            _client.Send($"SADD a {string.Join(' ', members)}");
        _hosts[1].MsPerClockRead = 3;
        _client.Send("SUNIONSTORE e a");
        Assert.Equal(["SUNIONSTORE e"], _rig.InFlight);
    }

    [Fact]
    public void A_read_follows_the_calls_for_its_shard_while_the_writes_of_another_connection_are_unordered()
    {
        _shardsWithCalls.Add(2);
        RespRig.Client writer = _rig.Connect();
        writer.Send("SET d 1");
        _client.Send("GET b");
        Assert.Equal("$-1", _client.Read());

        writer.Send("SET h 1");
        _rig.Run("SET h");
        _client.Send("GET a", "GET b");
        Assert.Equal(["SET d", "GET b"], _rig.InFlight);

        _rig.RunAll();
        _client.Send("GET b");
        Assert.Empty(_rig.InFlight);
    }

    [Fact]
    public void Repeated_commands_are_counted_and_checked_one_by_one()
    {
        _client.Send("SET a 1", "set b 2", "SET \"\" 3", "SET c 4", "SET c 5 NX", "GET b", "GET c");
        Assert.Matches(@"^\+OK \+OK -ERR a key must have .* \+OK \$-1 \$1 2 \$1 4$", _client.Read());
        Assert.Equal([("GET", 2), ("SET", 5)], _rig.Server.Counters.Commands.Select(static row => (row.Command.Name, row.Calls)));
        Assert.Equal(7, _client.Session.State.Commands);
    }

    [Fact]
    public void A_persisted_write_is_a_call()
    {
        _rig.Primaries = CreatePrimaries(isPersisted: true);
        _client.Send("STRLEN a", "SET a 1");
        Assert.Equal(["SET a"], _rig.InFlight);
    }

    [Fact]
    public void A_read_is_answered_only_with_committed_data_and_under_the_lease()
    {
        _hosts[0].Submit(Op.Set("d", "abc") with { Keyspace = "default" });
        _client.Send("STRLEN d");
        Assert.Equal(["STRLEN d"], _rig.InFlight);

        _hosts[0].Respond();
        RespRig.Client later = _rig.Connect();
        later.Send("STRLEN d");
        Assert.Equal(":3", later.Read());

        // Only the clock of the step has passed the lease.
        _hosts[0].NowMs += 600_000;
        later.Send("STRLEN d");
        Assert.Equal(["STRLEN d", "STRLEN d"], _rig.InFlight);
    }

    [Fact]
    public void A_busy_shard_declines_its_command_and_the_later_ones()
    {
        _hosts[2].WhileBusy(() => _client.Send("SET a 1", "INCR b", "SET a 2"));
        Assert.Equal("+OK", _client.Read());
        Assert.Equal(["INCR b", "SET a"], _rig.InFlight);
    }

    [Fact]
    public void A_command_waits_only_briefly_for_a_shard_that_another_thread_keeps()
    {
        Thread sender = new(() => _client.Send("SET a 1", "INCR b"));
        _hosts[2].WhileBusy(() =>
        {
            sender.Start();
            sender.Join();
        });
        Assert.Equal("+OK", _client.Read());
        Assert.Equal(["INCR b"], _rig.InFlight);
    }

    [Fact]
    public void A_large_reply_is_declined_before_its_command_writes()
    {
        _client.Send("SETRANGE a 300000 x", "GETDEL a");
        Assert.Equal(["GETDEL a"], _rig.InFlight);
        RespRig.Client other = _rig.Connect();
        other.Send("STRLEN a");
        Assert.Equal(":300001", other.Read());
    }

    [Fact]
    public void An_internal_error_leaves_the_outcome_unknown_and_later_commands_become_calls()
    {
        _hasBug = true;
        _client.Send("SET a 1", "INCR a", "GET b");
        Assert.StartsWith("+OK -INDETERMINATE", _client.Read(), StringComparison.Ordinal);
        _rig.RunAll();
        _client.Send("GET c");
        Assert.Equal(["GET c"], _rig.InFlight);
    }

    [Fact]
    public void The_port_counts_each_operation_once_whether_it_is_direct_or_a_call()
    {
        _client.Send("SET a 1", "GET a", "GET b", "PING", "SET d 1", "GET d");
        Assert.Equal(["SET d", "GET d"], _rig.InFlight);
        Assert.Equal(5, _rig.Server.Counters[PortCounter.Operations]);
    }

    [Fact]
    public async Task A_get_never_returns_a_value_that_is_being_overwritten()
    {
        const int Writes = 6000;
        byte[][] values = [.. "xy".Select(static letter => Enumerable.Repeat((byte)letter, 8000).ToArray())];
        Assert.Equal("+OK", _client.Call("SET a 1"));
        long before = _hosts[1].Copy.Log.EndOffset;
        Task writing = Task.Factory.StartNew(Overwrite, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        int torn = 0;
        while (!writing.IsCompleted)
            torn += _client.Call("GET a") is var reply && reply.Contains('x') && reply.Contains('y') ? 1 : 0;

        await writing;
        Assert.Equal(0, torn);
        Assert.Equal(before + Writes, _hosts[1].Copy.Log.EndOffset);

        void Overwrite()
        {
            for (int i = 0; i < Writes; i++)
                _hosts[1].Host.RunDirectly(Set, values[i % values.Length], _hosts[1].Now);
        }

        static bool Set(ShardPrimary primary, byte[] value, Instant now)
        {
            Operation set = new() { Kind = OperationKind.Set, Keyspace = "default"u8, Key = "a"u8, Value = value };
            PooledBuffer result = PooledBuffer.Rent(OperationResult.OverheadMax);
            primary.ExecuteDirectly(set, KeyspaceRouting.InitialVersion, isSequence: false, result, now);
            result.Release();
            return true;
        }
    }

    [Fact]
    public void Generated_pipelines_get_the_same_replies_as_with_calls()
    {
        using RespRig reference = new();
        RespRig.Client expected = reference.Connect();
        Random random = new(1);
        for (int i = 0; i < 1000; i++)
        {
            List<string> pipeline = [];
            for (int runs = random.Next(1, 5); runs > 0; runs--)
            {
                int kind = random.Next(13);
                char key = "abe"[random.Next(3)];
                pipeline.AddRange(Enumerable.Range(0, random.Next(1, kind is < 3 or 10 ? 40 : 3)).Select(_ => Generate(random, kind, key)));
            }

            _client.Send([.. pipeline]);
            Assert.Empty(_rig.InFlight);
            Assert.Equal(expected.Call([.. pipeline]), _client.Read());
        }
    }

    private static string Generate(Random random, int kind, char key) => kind switch
    {
        0 => $"HSET {key} f{random.Next(300)} {random.Next(9)}",
        1 => $"HSET {key} f{random.Next(300)} 1 f{random.Next(300)} {(random.Next(50) == 0 ? "" : "2")}",
        2 => $"RPUSH {key} {random.Next(9)}",
        3 => $"HGETALL {key}",
        4 => $"LRANGE {key} 0 -1",
        5 => $"HDEL {key} f{random.Next(300)}",
        6 => $"SETNX {key} 1",
        7 => $"HGET {key} f{random.Next(300)}",
        8 => $"SET {"abe"[random.Next(3)]} {random.Next(9)}",
        9 => $"STRLEN {"abe"[random.Next(3)]}",
        10 => $"ZADD {key} {(random.Next(4) == 0 ? "INCR" : "CH")} {random.Next(9)} m{random.Next(300)}",
        11 => $"ZRANGE {key} 0 -1 WITHSCORES",
        _ => $"DEL {key}",
    };

    private PortPrimaries CreatePrimaries(bool isPersisted) => new(
        _shards,
        static () => (Shards, KeyspaceRouting.Initial),
        new OperationMeter(_services.GetRequiredService<IMeterFactory>()),
        () => _hosts[1].Now,
        isPersisted,
        (_, shard) => _shardsWithCalls.Contains(shard) || _rig.Calls.Any(call => call.Shard == shard));
}
