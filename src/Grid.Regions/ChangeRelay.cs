using Grid.Formats.Buffers;
using Grid.Formats.Vcs;
using Grid.Replication.Links;
using Grid.Replication.Regions;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>
/// Polls the logs of all silos for one follower, and answers its requests with what it found. It works only while a request is waiting,
/// and holds a few megabytes at most, so a slow or absent follower costs the source nothing.
/// </summary>
/// <remarks>It runs on its grain's scheduler.</remarks>
internal sealed class ChangeRelay(IGrainFactory grains, IRegionHost host, int shards, TimeProvider time) : IDisposable
{
    /// <summary>The number of deliveries that a follower can request at a time. At one per period, they cover a round trip of 400 ms.</summary>
    public const int MaxRequests = 16;

    private const int MaxDeliveryBytes = 2 << 20;
    private const int PeriodsUntilIdle = 200;

    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan IdlePeriod = TimeSpan.FromMilliseconds(100);

    /// <summary>The size of a shard's steps that the follower may have without having taken them.</summary>
    private readonly long _windowBytes = Math.Max(1 << 20, (64 << 20) / shards);
    private readonly CursorCall?[] _cursors = new CursorCall?[shards];
    private readonly long[] _sentBytes = new long[shards];
    private readonly Dictionary<long, TaskCompletionSource<byte[]>> _requests = [];
    private readonly Dictionary<string, Task> _polls = [];
    private readonly Queue<ChangeRun> _runs = new();
    private readonly CommandPacker _packer = new(checksums: true) { Codec = VcsCodec.Zstd };
    private RoutedKeyspace[] _keyspaces = [];
    private (long Number, long[] Bytes) _taken = (-1, []);
    private Task _delivering = Task.CompletedTask;
    private Exception? _failure;
    private long _next;
    private int _idlePeriods;
    private bool _isBehind;

    public void Start(RoutedKeyspace[] keyspaces, CursorCall[] cursors)
    {
        _keyspaces = keyspaces;
        foreach (CursorCall cursor in cursors)
            (_cursors[cursor.Shard], _sentBytes[cursor.Shard], _idlePeriods) = (cursor, 0, 0);
    }

    public Task<byte[]> NextAsync(long number, long[] takenBytes)
    {
        TaskCompletionSource<byte[]> request = new(TaskCreationOptions.RunContinuationsAsynchronously);
        if (number < _next || number >= _next + MaxRequests || takenBytes.Length != shards || !_requests.TryAdd(number, request))
            throw new InvalidOperationException($"The source cannot send delivery {number}, because its stream has ended.");
        if (number > _taken.Number)
            _taken = (number, takenBytes);
        if (_delivering.IsCompleted)
            _delivering = DeliverAsync();
        return request.Task;
    }

    public void Dispose()
    {
        _failure ??= new InvalidOperationException("The source's silo has ended the stream.");
        _packer.Dispose();
    }

    private async Task DeliverAsync()
    {
        while (_requests.ContainsKey(_next))
        {
            Task period = Task.Delay(_idlePeriods++ < PeriodsUntilIdle ? Period : IdlePeriod, time);
            _isBehind = false;
            bool hasPolled = _runs.Count == 0;
            if (hasPolled)
                await Task.WhenAny(PollAsync(), period);
            _requests.Remove(_next++, out TaskCompletionSource<byte[]>? request);
            if (_failure is null)
                request!.SetResult(Pack());
            else
                request!.SetException(_failure);
            if (hasPolled && !_isBehind)
                await period;
        }
    }

    /// <summary>Asks every silo, so that it need not know the primaries. A silo that is slow delays only its own shards.</summary>
    private Task PollAsync()
    {
        CursorCall[] cursors = [.. _cursors.OfType<CursorCall>().Where(one => _sentBytes[one.Shard] - _taken.Bytes[one.Shard] < _windowBytes)];
        foreach (string silo in _polls.Keys.Where(silo => _polls[silo].IsCompleted).ToArray())
            _polls.Remove(silo);
        string[] silos = cursors.Length == 0 ? [] : [.. host.ReachableSilos.Except(_polls.Keys)];
        return Task.WhenAll(silos.Select(silo => _polls[silo] = PollAsync(silo, cursors)));
    }

    private async Task PollAsync(string silo, CursorCall[] cursors)
    {
        try
        {
            foreach (ChangeRun run in ChangeRun.ReadAll(await PrimaryLogs.At(grains, silo).ReadLogsAsync(_keyspaces, cursors)))
                Accept(run);
        }
        catch (Exception failure) when (failure is OrleansException or TimeoutException)
        {
            // The silo's shards are moving to others, which are asked too.
            return;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            _failure ??= failure;
        }
    }

    private void Accept(in ChangeRun run)
    {
        // Another silo has answered in the meantime.
        if (_cursors[run.Shard] is not { } cursor || cursor.After != run.After)
            return;
        _cursors[run.Shard] = run.IsLost ? null : cursor with { After = run.Last, Prepares = null };
        _sentBytes[run.Shard] += run.Steps.Length;
        _isBehind |= run.CompleteAtMs == 0;
        _idlePeriods = run.Steps.IsEmpty ? _idlePeriods : 0;
        _runs.Enqueue(run);
    }

    private byte[] Pack()
    {
        (PooledBuffer raw, PooledBuffer packed) = (PooledBuffer.Rent(64 << 10), PooledBuffer.Rent(32 << 10));
        while (raw.Length < MaxDeliveryBytes && _runs.TryDequeue(out ChangeRun run))
            run.Write(raw);
        if (raw.Length > 0)
            _packer.Pack(raw.Span, packed);
        byte[] delivery = packed.Span.ToArray();
        raw.Release();
        packed.Release();
        return delivery;
    }
}
