using System.Text;
using Grid.Client;
using Grid.Client.Serialization;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Resp.Scripting;
using Grid.Silo;
using Grid.Silo.Commands;
using Grid.Storage;
using Grid.Transport;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests that procedures, slow scripts and large commands leave shared threads, and what their shard does in the meantime.</summary>
public sealed class LongCallTests : IDisposable
{
    private const long AlwaysInContact = long.MaxValue / 2;
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);
    private static readonly Op Procedure = Command("GRID.CALL", "test", "k", "");

    private readonly CommandHost _commands;
    private readonly HostRig _rig;
    private Action<ProcedureContext> _body = static _ => { };

    public LongCallTests()
    {
        ProcedureCommands procedures = new(new GridSettings(Options.Create(new GridOptions())), "a", NullLogger.Instance);
        procedures.Add(new InstalledProcedure(new TestProcedure(context => _body(context)), new OrleansGridSerializer(static () => throw new NotSupportedException())));
        ScriptCommands scripts = new(NullLogger.Instance, TimeProvider.System, static () => new GridOptions());
        CommandTable table = CommandTable.Standard.With(procedures.Commands.Concat(scripts.Commands));
        _commands = CommandHost.Default with { Commands = () => table };
        _rig = new HostRig(replicas: 1, commands: _commands);
    }

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void A_procedure_runs_once_and_only_on_a_worker()
    {
        int runs = 0;
        _body = context => Set(context, "k", $"run {++runs}");
        HostCall call = _rig.Submit(Op.Set("k"), Procedure, Op.Get("k"));
        _rig.Turns.RunAll();
        Assert.Equal(0, runs);
        Finish();
        Assert.Equal("run 1", call.Done.Results[^1].Value);
    }

    [Fact]
    public void A_write_in_the_same_scope_as_a_procedure_is_replicated_before_the_procedure_runs()
    {
        int before = _rig.ItemsSent;
        using (FlushScope.Begin())
        {
            _rig.Submit(client: 8, Op.Set("other"));
            _rig.Submit(Procedure);
        }

        Assert.Equal(1, _rig.Workers.Queued);
        Assert.Equal(before + 1, _rig.ItemsSent);
    }

    [Fact]
    public void A_short_script_needs_no_worker()
    {
        HostCall call = _rig.Submit(Command("EVAL", "return redis.call('append', 'k', 'a')", "1", "k"));
        _rig.Respond();
        Assert.Equal((":1\r\n", 0), (call.Done.Only.Value, _rig.Workers.Queued));
    }

    [Fact]
    public void A_script_that_is_only_preempted_needs_no_worker()
    {
        _rig.MsPerClockRead = 10;
        _rig.IsPreempted = true;
        HostCall call = _rig.Submit(Command("EVAL", "for i = 1, 1e5 do end return redis.call('append', 'k', 'a')", "1", "k"));
        Assert.Equal(0, _rig.Workers.Queued);
        Assert.True(_rig.CpuTimeReads > 1);
        Finish();
        Assert.Equal(":1\r\n", call.Done.Only.Value);
    }

    [Fact]
    public void A_slow_script_starts_over_on_a_worker_and_takes_effect_once_and_in_order()
    {
        const string Script = "redis.call('append', 'k', 'b') pcall(function() for i = 1, 1e5 do end end) return redis.call('append', 'k', 'c')";
        _rig.MsPerClockRead = 1;
        HostCall batch = _rig.Submit(Command("APPEND", "k", "a"), Command("EVAL", Script, "1", "k"), Command("APPEND", "k", "d"));
        HostCall next = _rig.Submit(Command("GET", "k"));
        Assert.Equal(1, _rig.Workers.Queued);
        Finish();
        Assert.Equal([":1\r\n", ":3\r\n", ":4\r\n", "$4\r\nabcd\r\n"], batch.Done.Results.Append(next.Done.Only).Select(static result => result.Value));
    }

    [Theory]
    [InlineData("SMEMBERS", "big")]
    [InlineData("SUNIONSTORE", "copy", "big")]
    [InlineData("SORT", "big", "STORE", "copy")]
    public void A_large_command_leaves_its_thread_and_has_the_same_result(params string[] command)
    {
        _rig.Submit(Command(["SADD", "big", .. Enumerable.Range(0, 20_000).Select(static i => $"{i}")]));
        HostCall fast = _rig.Submit(Command(command));
        Finish();
        int before = _rig.Workers.Queued;
        _rig.MsPerClockRead = 1;
        HostCall slow = _rig.Submit(Command(command));
        Assert.Equal(before + 1, _rig.Workers.Queued);
        Finish();
        Assert.Equal(fast.Done.Only.Value, slow.Done.Only.Value);
        Assert.NotEqual('-', slow.Done.Only.Value![0]);
    }

    [Fact]
    public void A_resent_batch_is_rejected_only_after_its_original_has_been_answered()
    {
        (HostCall original, HostCall duplicate) = (new(), new());
        _body = _ =>
        {
            _rig.NowMs += 10;
            Assert.Null(duplicate.Reply);
        };
        foreach (HostCall call in new[] { original, duplicate })
            _rig.Host.Submit(call, Requests.Build([Procedure, Procedure, Procedure], number: 1).HandOver());
        Finish();
        Assert.Equal(["$4\r\ndone\r\n"], original.Done.Results.Select(static result => result.Value).Distinct());
        Assert.Equal(BatchStatus.Indeterminate, duplicate.Done.Status);
    }

    [Fact]
    public void A_write_just_before_a_long_call_commits_during_it_on_a_shard_without_replicas()
    {
        using HostRig alone = new(commands: _commands);
        HostCall? write = null;
        List<bool> wasAnswered = [];
        _body = context =>
        {
            alone.Host.KeepAlive(AlwaysInContact);
            wasAnswered.Add(write!.Reply is not null);
            Set(context, "k", "v");
        };
        alone.WhileBusy(() =>
        {
            write = alone.Submit(client: 1, Procedure);
            alone.Submit(client: 2, Procedure);
        });
        alone.Turns.RunAll();
        alone.Workers.RunAll();
        Assert.Equal([false, true], wasAnswered);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_blocked_procedure_holds_no_lock_and_its_shard_keeps_its_lease_and_its_link(bool usesStream)
    {
        _rig.Submit(Op.Set("k", "before"));
        _rig.Respond();
        HostCall earlier = _rig.Submit(client: 8, Op.Set("other"));
        using BlockedCall blocked = new(this, context => Set(context, "k", "after"));
        HostCall later = _rig.Submit(client: 8, Op.Get("k"));
        int sent = _rig.ItemsSent;
        (_rig.AcceptsLater, _rig.SendsInline) = (usesStream, !usesStream);
        for (int i = 0; i < 200; i++)
        {
            _rig.NowMs += 50;
            _rig.Host.KeepAlive(AlwaysInContact);
            _rig.Respond();
            _rig.Turns.RunAll();
            Assert.Equal("before", ReadDirectly("k"));
        }

        Assert.True(_rig.ItemsSent >= sent + 20, "The replica must receive heartbeats.");
        Assert.Equal(OperationStatus.Ok, earlier.Done.Only.Status);
        Assert.Null(later.Reply);

        await blocked.EndAsync();
        Finish();
        _rig.Host.Run(static (primary, _, now) => primary.Tick(now), 0);
        Assert.Equal((BatchStatus.Ok, "after"), (blocked.Call.Done.Status, later.Done.Only.Value));
        Assert.Single(_rig.Host.Primary.ViewLinks());
    }

    [Fact]
    public void Steps_wait_for_one_long_call_and_then_run_in_order()
    {
        List<string> events = [];
        _body = _ =>
        {
            events.Add("call");
            _rig.NowMs += 100;
            _rig.Host.Run((_, _, _) => events.Add("step"), 0);
            _rig.Host.ParkTick(() => events.Add("tick"));
            _rig.Host.ParkTick(() => events.Add("second tick"));
        };
        HostCall call = _rig.Submit(Procedure, Procedure);
        Finish();
        Assert.Equal(["call", "step", "tick", "call", "step", "tick"], events);
        Assert.Equal(2, call.Done.Results.Count);
    }

    [Theory]
    [InlineData("freed")]
    [InlineData("deposed")]
    public async Task A_call_whose_primary_loses_the_copy_writes_nothing_and_ends_the_term(string loss)
    {
        // Reading a large collection after a write leaves drafts in the store.
        _rig.Submit(Command(["SADD", "big", .. Enumerable.Range(0, 5000).Select(static i => $"{i}")]));
        Finish();
        long logEnd = _rig.Copy.Log.EndOffset;
        using BlockedCall blocked = new(
            this,
            context => Assert.True(
                context.GetSet<string>("big").AddAsync("x").AsTask().Result && context.GetSet<string>("big").ContainsAsync("x").AsTask().Result),
            after: context => Set(context, "k", "late"));
        _rig.WhileBusy(() =>
        {
            Assert.True(_rig.Copy.HasOpenCall);
            if (loss == "deposed")
            {
                _rig.Copy.Observe(epoch: 2, recordVersion: 0);
                return;
            }

            _rig.Copy.TakeOwnership();
            _rig.Copy.Store.Dispose();
            Assert.Equal(0, _rig.Copy.Store.Nodes.Bytes);
        });

        await blocked.EndAsync();
        _rig.Turns.RunAll();
        Assert.Equal((BatchStatus.Indeterminate, logEnd), (blocked.Call.Done.Status, _rig.Copy.Log.EndOffset));
        Assert.NotNull(_rig.EndReason);
        Assert.Null(_rig.InternalError);
        Assert.False(_rig.Copy.HasOpenCall);
    }

    [Fact]
    public void Blocked_workers_do_not_delay_each_other()
    {
        const int Count = 20;
        WorkerThreads threads = new();
        Barrier all = new(Count + 1);
        for (int i = 0; i < Count; i++)
            threads.Queue(new Meeting(all));
        Assert.True(all.SignalAndWait(Limit, TestContext.Current.CancellationToken));
    }

    private static Op Command(params string[] arguments) => new(OperationKind.WriteCommand, arguments[1]) { Encoded = CommandRig.Encode(arguments) };

    private static void Set(ProcedureContext context, string key, string value) => context.SetAsync(key, value).AsTask().GetAwaiter().GetResult();

    /// <summary>Runs the workers and the turns until neither has anything to do.</summary>
    private void Finish()
    {
        for (int queued = -1; queued != _rig.Workers.Queued + _rig.Turns.Queued;)
        {
            queued = _rig.Workers.Queued + _rig.Turns.Queued;
            _rig.Workers.RunAll();
            _rig.Turns.RunAll();
            _rig.Respond();
        }
    }

    private string? ReadDirectly(string key)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(key);
        Instant now = _rig.Now;
        PooledBuffer reply = PooledBuffer.Rent(64);
        if (!LeasedRead.TryBegin(_rig.Host.Copy, "ks", now, out Keyspace? keyspace)
            || LeasedRead.Execute(_rig.Host.Copy, keyspace, backed: null, OperationKind.Get, bytes, KeyHash.Compute(bytes), now, reply)
                != OperationStatus.Ok)
        {
            return null;
        }

        Grid.Formats.Binary.SpanReader reader = new(reply.Span);
        return Encoding.UTF8.GetString(OperationResult.Read(ref reader).Value);
    }

    /// <summary>A procedure that waits for an event on a thread of its own.</summary>
    private sealed class BlockedCall : IDisposable
    {
        private readonly ManualResetEventSlim _isBlocked = new();
        private readonly ManualResetEventSlim _mayEnd = new();
        private readonly Task _worker;

        public BlockedCall(LongCallTests test, Action<ProcedureContext> before, Action<ProcedureContext>? after = null)
        {
            test._body = context =>
            {
                before(context);
                _isBlocked.Set();
                _mayEnd.Wait(Limit);
                after?.Invoke(context);
            };
            Call = test._rig.Submit(Procedure);
            _worker = Task.Factory.StartNew(test._rig.Workers.RunAll, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            Assert.True(_isBlocked.Wait(Limit));
        }

        public HostCall Call { get; }

        public Task EndAsync()
        {
            _mayEnd.Set();
            return _worker.WaitAsync(Limit);
        }

        public void Dispose() => EndAsync().GetAwaiter().GetResult();
    }

    private sealed class TestProcedure(Action<ProcedureContext> body) : GridProcedure<string, string>("test")
    {
        protected override ValueTask<string> RunAsync(ProcedureContext context, string argument)
        {
            body(context);
            return new("done");
        }
    }

    private sealed class Meeting(Barrier all) : IThreadPoolWorkItem
    {
        public void Execute() => all.SignalAndWait(Limit);
    }
}
