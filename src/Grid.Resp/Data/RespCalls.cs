using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Feeds;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Routing;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Resp.Sessions;
using Grid.Transport.Telemetry;

namespace Grid.Resp.Data;

/// <summary>Sends the RESP port's calls through a client's pipelines, whose numbers and retries make each take effect exactly once.</summary>
/// <remarks>Thread-safe. It uses no Orleans types, and runs on the clock and the work queue of its dispatcher.</remarks>
/// <param name="dispatcher">The port's own dispatcher, with the options of <see cref="OptionsOf"/>.</param>
/// <param name="routing">Returns the silo's routing of keyspaces.</param>
/// <param name="maxScriptMs">Returns the time limit of a script.</param>
/// <param name="serializer">The serializer of the keyspaces.</param>
internal sealed class RespCalls(
    OperationDispatcher dispatcher, Func<KeyspaceRouting> routing, Func<int> maxScriptMs, IGridSerializer serializer)
{
    /// <summary>Each connection has a limit of its own. This one lets a thousand of them reach it.</summary>
    private const int MaxOperations = 1 << 20;

    /// <summary>Keeps full batches on the direct connections.</summary>
    private const int MaxBatchBytes = ShardRouter.LargeBatchBytes - 1024;

    /// <summary>A request is copied to a batch, the log and the store.</summary>
    private const int RequestCopies = 3;

    /// <summary>A client can select any name. The cached objects are only handles, so they can be created again.</summary>
    private const int MaxCachedKeyspaces = 4096;

    private readonly ConcurrentDictionary<string, Keyspace> _keyspaces = new(StringComparer.Ordinal);
    private readonly ChangeFeeds _feeds = new(dispatcher);
    private readonly CallSettings _call =
        new(dispatcher.Options.Durability, ReadMode.Linearizable, (int)dispatcher.Options.Timeout.TotalMilliseconds, MaxStalenessMs: 1);

    /// <summary>Returns the options for the dispatcher of a port.</summary>
    public static GridClientOptions OptionsOf(TimeSpan timeout, Durability durability)
    {
        GridClientOptions options = new()
        {
            Timeout = timeout,
            Durability = durability,
            OperationsOutstandingMax = MaxOperations,
            BatchBytesMax = MaxBatchBytes,
        };
        options.BytesOutstandingMax = Heap.Cap(options.BytesOutstandingMax, part: 8);
        return options;
    }

    /// <inheritdoc cref="IRespData.ShardOf(string, ReadOnlySpan{byte})"/>
    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) => routing().ShardOf(keyspace, key, dispatcher.ShardCount);

    /// <inheritdoc cref="IRespData.ShardOf(KeyspaceRouting, string, ReadOnlySpan{byte}, ulong)"/>
    public int ShardOf(KeyspaceRouting used, string keyspace, ReadOnlySpan<byte> key, ulong hash) =>
        used.ShardOf(keyspace, key, dispatcher.ShardCount, hash);

    /// <inheritdoc cref="IRespData.ShardsOf"/>
    public int[] ShardsOf(string keyspace) =>
        routing().HomeOf(keyspace) is not KeyspaceRoute.ByKey and var home ? [home] : [.. Enumerable.Range(0, dispatcher.ShardCount)];

    /// <inheritdoc cref="Data.HasCallsFor"/>
    /// <remarks>With an older routing, the client may have sent an earlier call on the same key to another shard.</remarks>
    public bool HasCallsFor(string keyspace, int shard) =>
        !dispatcher.TryGetPlacement(out ShardSet? shards, out KeyspaceRouting used)
        || !routing().AgreesWith(used.Version, keyspace)
        || !shards.SessionOf(keyspace).IsIdle(shard);

    /// <inheritdoc cref="IRespData.Send"/>
    public void Send(ShardCall call, in Operation operation)
    {
        RespOperation pending = new(call);

        // A script must have time to finish, or to report that it could not.
        int timeoutMs = call.IsBarrier ? (int)Math.Min((long)_call.TimeoutMs + maxScriptMs(), int.MaxValue) : _call.TimeoutMs;
        CallSettings settings = _call with { TimeoutMs = timeoutMs };
        string? command = call.Command.Length > 0 ? call.Command : GridSpans.CommandOf(operation);
        pending.Begin(dispatcher.Calls, call.Keyspace, operation.Kind, settings, null, CancellationToken.None, command: command);
        pending.Order = call.IsIndependent ? OrderContext.Independent : call.Session.State.Order;
        if (!CallMemoryPool.OfProcess.HasRoomFor(RequestCopies * (long)operation.Value.Length))
        {
            pending.Fail(0, new GridOverloadedException("The silo has no memory left for a command of this size. Nothing was changed."));
            pending.Signal();
            return;
        }

        if (operation.Kind == OperationKind.Get && dispatcher.LeasedCache is { IsInUse: true }
            && GetKeyspace(call.Keyspace).Calls.Cached.TryGet(operation.Key, out OperationResult cached))
        {
            pending.Accept(0, call.Shard, cached);
            return;
        }

        try
        {
            if (call.IsForShard)
                dispatcher.StartOn(dispatcher.Shards[call.Shard], pending, operation);
            else
                dispatcher.Start(pending, operation);
        }
        catch (ObjectDisposedException stopped) when (pending.Fail(0, stopped))
        {
            pending.Signal();
        }
    }

    /// <inheritdoc cref="IRespData.GetKeyspace"/>
    public Keyspace GetKeyspace(string name)
    {
        if (_keyspaces.TryGetValue(name, out Keyspace? known))
            return known;
        if (_keyspaces.Count >= MaxCachedKeyspaces)
            _keyspaces.Clear();
        return _keyspaces.GetOrAdd(name, CreateKeyspace(name));
    }

    /// <inheritdoc cref="IRespData.WaitAsync"/>
    public ValueTask<GridValue<byte[]>> WaitAsync(
        string keyspace, KeyWait wait, Func<WaitTicket, ValueTask<GridValue<byte[]>>> attempt, CancellationToken cancellation) =>
        KeyWaiter.WaitAsync(GetKeyspace(keyspace).Calls, wait, attempt, cancellation);

    /// <summary>Ends the watches. Call this after disposing of the dispatcher.</summary>
    public void Close() => _feeds.Close();

    private Keyspace CreateKeyspace(string name) => new(new KeyspaceCalls(dispatcher, _feeds, name, null), serializer);
}
