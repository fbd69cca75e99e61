using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Grid.Storage;

namespace Grid.Commands.Queries;

/// <summary>Gives a <see cref="SiloQueryRun"/> access to one shard at a time.</summary>
internal interface IQueriedShards
{
    /// <summary>Locks a shard and returns its store, if the store is current and committed. Otherwise returns null without waiting.</summary>
    ShardStore? TryEnter(int shard);

    /// <summary>Unlocks the shard that was entered last.</summary>
    void Exit();
}

/// <summary>Runs a query on several shards and merges their rows. It declines the shards that it cannot finish with little work.</summary>
/// <remarks>
/// With a limit, a shard whose source is in the query's order first reports only where its rows start. The shard with the lowest position
/// then runs the next short slice, so the run reads few entries that are not among the results. No slice depends on the rows of another
/// shard, so a shard can be declined at any time by dropping its own rows.
/// </remarks>
internal sealed class SiloQueryRun
{
    /// <summary>The number of entries that all shards together visit. It limits how long other requests on the thread wait.</summary>
    public const int MaxVisits = 1024;

    private readonly SiloQuery _request;
    private readonly IQueriedShards _shards;
    private readonly RowCollector _collector;
    private readonly long _clockMs;
    private readonly int _limit;
    private readonly List<int> _declined = [];
    private readonly List<(int Shard, QueryRow Row)> _results = [];

    /// <summary>The rows that were read, and the run of each unfinished shard at its position.</summary>
    private readonly PriorityQueue<(int Shard, QueryRow? Row, SliceRun? Run), byte[]> _pending;
    private int _visits;
    private int _matches;

    private SiloQueryRun(SiloQuery request, IQueriedShards shards, RowCollector collector, long clockMs)
    {
        (_request, _shards, _collector, _clockMs) = (request, shards, collector, clockMs);
        _limit = collector.Query.Output == QueryOutput.Groups ? int.MaxValue : request.Limit ?? int.MaxValue;
        _pending = new(request.Shards.Count, ByteOrder.Instance);
    }

    /// <summary>Runs a query. If it fails, all shards are declined, and their own slices report the error.</summary>
    /// <param name="request">The query and its shards.</param>
    /// <param name="shards">The silo's shards.</param>
    /// <param name="clockMs">The time that determines which entries have expired.</param>
    public static SiloResult Execute(SiloQuery request, IQueriedShards shards, long clockMs)
    {
        if (request.AsksForStatistics)
            return SumStatistics(request, shards);
        try
        {
            using CallMemory.Scope memory = new CallMemory().Begin(CallMemoryPool.OfProcess);
            RowCollector collector = RecentQueries.Shared.Take(request.Query);
            collector.Begin(request.After, bound: []);
            SiloResult result = new SiloQueryRun(request, shards, collector, clockMs).Merge();

            // The slices of the declined shards will need the query again.
            if (result.Declined.Count > 0)
                RecentQueries.Shared.Return(collector);
            return result;
        }
        catch (Exception failure) when (failure is CommandException or MalformedException or CallMemoryException)
        {
            return request.Decline();
        }
    }

    private static SiloResult SumStatistics(SiloQuery request, IQueriedShards shards)
    {
        KeyspaceCounts total = default;
        foreach (int shard in request.Shards)
        {
            if (shards.TryEnter(shard) is not { } store)
                return request.Decline();
            try
            {
                total += store.Find(request.Keyspace)?.Statistics.ToCounts() ?? default;
            }
            finally
            {
                shards.Exit();
            }
        }

        byte[] body = new byte[KeyspaceCounts.Length];
        total.Write(body);
        return new SiloResult([], [new QueryRow(Position: [], Key: [], Version: 0, EntryType.String, body)]);
    }

    private SiloResult Merge()
    {
        foreach (int shard in _request.Shards)
            Read(shard, run: null, _request.After, _limit <= MaxVisits ? 0 : null);
        while (_results.Count < _limit && _pending.TryDequeue(out var next, out byte[]? position))
        {
            if (next.Row is null)
                Read(next.Shard, next.Run, position, NextVisits());
            else if (!_declined.Contains(next.Shard))
                _results.Add((next.Shard, next.Row));
        }

        return new SiloResult(_declined, _results.ConvertAll(static result => result.Row));
    }

    /// <summary>Returns half of a shard's share of the missing rows, and more as the filter rejects entries.</summary>
    private int NextVisits() => 1 + ((_limit - _results.Count + _visits - _matches) / (2 * _request.Shards.Count));

    private void Read(int shard, SliceRun? run, byte[] after, int? sortedVisits)
    {
        if (TryRunSlice(shard, ref run, after, sortedVisits) is not { } slice)
        {
            _declined.Add(shard);
            _results.RemoveAll(result => result.Shard == shard);
            return;
        }

        _matches += slice.Rows.Count;
        foreach (QueryRow row in slice.Rows)
            _pending.Enqueue((shard, row, null), row.Position);
        if (slice.End == SliceEnd.Position)
            _pending.Enqueue((shard, null, run), slice.Next);
    }

    private QuerySlice? TryRunSlice(int shard, ref SliceRun? run, byte[] after, int? sortedVisits)
    {
        if (_visits >= MaxVisits || _collector.IsFull || _shards.TryEnter(shard) is not { } store)
            return null;
        try
        {
            if (store.Find(_request.Keyspace) is not { Entries: > 0 } keyspace)
                return SliceRun.NoRows;
            _collector.Continue(after);
            if (run?.Keyspace != keyspace)
                run = new SliceRun(keyspace, store.ScannedCollection, _collector, _clockMs, _limit);
            QuerySlice? slice = run.RunWithoutCursor(MaxVisits - _visits, sortedVisits);
            _visits += run.Visits;
            return slice;
        }
        finally
        {
            _shards.Exit();
        }
    }
}
