using System.Diagnostics;
using System.Text;
using Grid.Client;
using Grid.Client.Routing;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Core.Tests.Replication.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Grid.Tests.Client;
using Grid.Tests.Telemetry;
using Xunit;

namespace Grid.Tests.Replication.Transactions;

/// <summary>Runs the real client against real primaries, in virtual time. Each message between shards takes one step.</summary>
[Collection(Exclusive.Name)]
public sealed class RealClientTests
{
    private const int StepMs = 50;
    private const int Entries = 240;

    private readonly ShardGroup _shards = new();
    private readonly SimulatedCluster _cluster;
    private readonly IKeyspace _keyspace;
    private readonly byte[][] _keys;
    private int _repliesToLose;

    public RealClientTests()
    {
        _cluster = new SimulatedCluster(seed: 1) { Server = Execute };
        _keyspace = _cluster.Grid.GetKeyspace("ks");
        _keys = [.. Enumerable.Range(0, int.MaxValue).Select(static i => Encoding.UTF8.GetBytes($"0:{i}"))
            .Where(static key => KeyspaceRouting.Initial.ShardOf("ks", key, 3) == 0).Take(Entries)];
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(0)]
    [InlineData(100)]
    public void A_read_survives_a_failover_after_another_caller_has_written_its_key(int writeAfterMs)
    {
        _cluster.Get(_keyspace.SetAsync(_keys[0], "old"u8, cancellationToken: Token));
        _repliesToLose = 1;
        Task<byte[]?> read = _keyspace.GetAsync(_keys[0], cancellationToken: Token).AsTask();
        if (writeAfterMs > 0)
            _cluster.Run(writeAfterMs);
        Task write = _keyspace.SetAsync(_keys[0], "new"u8, cancellationToken: Token).AsTask();
        _cluster.Run(100);
        Assert.Equal((false, writeAfterMs > 0), (read.IsCompleted, write.IsCompleted));

        _shards.Restart(0);
        Assert.Equal("old"u8.ToArray(), _cluster.Get(new ValueTask<byte[]?>(read)));
    }

    [Fact]
    public void A_client_that_only_reads_survives_a_failover_of_a_shard_that_has_evicted_sessions()
    {
        _shards[0].Copy.Sessions.NoteEvicted(ulong.MaxValue);
        Assert.Null(_cluster.Get(_keyspace.GetAsync(_keys[0], cancellationToken: Token)));
        _shards.Restart(0);
        Assert.Null(_cluster.Get(_keyspace.GetAsync(_keys[0], cancellationToken: Token)));
    }

    [Fact]
    public void A_bulk_write_outlasts_the_default_timeout_while_it_makes_progress()
    {
        Task call = SetUniqueValues(default);
        Run(3 * _cluster.Options.Timeout);
        Assert.False(call.IsCompleted, $"{call.Exception}");
        Run(3 * _cluster.Options.Timeout);
        Assert.True(call.IsCompletedSuccessfully, $"{call.Exception}");
    }

    [Fact]
    public void A_progress_report_needs_no_resend_and_marks_no_span_as_an_error()
    {
        using RecordedTrace trace = new();
        Task call = SetUniqueValues(default);
        Run(6 * _cluster.Options.Timeout);
        Assert.True(call.IsCompletedSuccessfully, $"{call.Exception}");
        Assert.Contains(trace.Spans, static span => span.GetTagItem("grid.batch.attempt") is 1);
        Assert.DoesNotContain(trace.Spans, static span => span.GetTagItem("grid.outcome") is "indeterminate");
        Assert.DoesNotContain(trace.Spans, static span => span.Status == ActivityStatusCode.Error);
    }

    [Fact]
    public void A_bulk_write_times_out_when_it_stalls()
    {
        Task call = SetUniqueValues(default);
        Run(2 * _cluster.Options.Timeout);
        Assert.False(call.IsCompleted);
        _cluster.Run((long)(_cluster.Options.Timeout + (2 * _cluster.Options.ResendAfter)).TotalMilliseconds);
        Assert.IsType<GridManyException>(call.Exception?.InnerException);
    }

    [Fact]
    public void A_bulk_write_times_out_when_another_shard_is_unavailable()
    {
        Task call = SetUniqueValues(default);
        for (int passed = 0; passed < 15_000; passed += StepMs)
        {
            _cluster.Run(StepMs);
            _shards.Wait(StepMs, isLost: static message => message.Shard == 2);
        }

        Assert.IsType<GridManyException>(call.Exception?.InnerException);
    }

    [Fact]
    public void A_timeout_of_the_call_itself_is_not_extended()
    {
        Task call = SetUniqueValues(new CallOptions { Timeout = TimeSpan.FromSeconds(5) });
        Run(TimeSpan.FromSeconds(5.1));
        Assert.IsType<GridManyException>(call.Exception?.InnerException);
    }

    [Fact]
    public void The_request_for_progress_is_a_keyspace_mark_that_earlier_silos_skip()
    {
        PooledBuffer request = PooledBuffer.Rent(256);
        new RequestHeader { TimeoutMs = 1, ShardCount = 3, RoutingVersion = 1, WantsProgress = true }.Write(request);
        Assert.Equal("7F050003000000" + "7F09010100000000000000" + "7F0102", Convert.ToHexString(request.Span[RequestHeader.Length..]));
    }

    private Task<ulong[]> SetUniqueValues(CallOptions options)
    {
        IndexDefinition index = new([Term.Member(QueryField.Of(FieldType.Text, "mail"))]) { Unique = new(Id: 7) };
        UniqueIndexes indexes = UniqueIndexes.From(new Dictionary<string, IndexDefinition[]> { ["ks"] = [index] })!;
        Array.Fill(_shards.Routings, KeyspaceRouting.Initial.With(indexes));
        var entries = new KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>[Entries];
        for (int i = 0; i < Entries; i++)
            entries[i] = new(_keys[i], Encoding.UTF8.GetBytes($$"""{"mail":"{{i}}"}"""));
        return _keyspace.SetManyAsync(entries, options: options, cancellationToken: Token).AsTask();
    }

    private void Run(TimeSpan time)
    {
        for (int passed = 0; passed < time.TotalMilliseconds; passed += StepMs)
        {
            _cluster.Run(StepMs);
            for (int due = _shards.InFlight.Count; due > 0; due--)
                _shards.DeliverAt(0);
        }
    }

    private ValueTask<PooledBuffer> Execute(int shard, PooledBuffer request)
    {
        TaskCompletionSource<PooledBuffer> reply = new();
        Ticket ticket = new() { Bytes = new TaskCompletionSource<byte[]>() };
        PrimaryRig primary = _shards[shard];
        primary.Core.Execute(ticket, Copy(request.Span), primary.Now);
        if (_repliesToLose-- <= 0)
            _cluster.After(1, Poll);
        return new ValueTask<PooledBuffer>(reply.Task);

        void Poll()
        {
            if (ticket.IsWaiting)
                _cluster.After(StepMs, Poll);
            else
                reply.SetResult(Copy(ticket.Bytes.Task.Result).HandOver());
        }
    }

    private static PooledBuffer Copy(ReadOnlySpan<byte> bytes)
    {
        PooledBuffer copy = PooledBuffer.Rent(bytes.Length);
        copy.Write(bytes);
        return copy;
    }
}
