using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;
using Grid.Client;
using Grid.Client.Topics;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Caching.SignalR;

/// <summary>Connects the servers of a hub through topics: one for all clients, and one for each connection, group, user and server.</summary>
/// <remarks>Requests about a connection go to its topic, and responses to the topic of the requesting server.</remarks>
internal sealed partial class GridHubLifetimeManager<THub> : HubLifetimeManager<THub>, IDisposable
    where THub : Hub
{
    private static readonly TimeSpan MaxLeaveDelay = TimeSpan.FromSeconds(5);

    private readonly HubConnectionStore _connections = new();
    private readonly PendingResults _pending = new();
    private readonly string _server = Guid.NewGuid().ToString("N");
    private readonly IGrid _grid;
    private readonly HubSubscriptions _subscriptions;
    private readonly IHubProtocol[] _protocols;
    private readonly string _prefix;
    private readonly TimeSpan _acknowledgementTimeout;
    private readonly ILogger _logger;

    public GridHubLifetimeManager(
        IGrid grid,
        IOptions<GridSignalROptions> options,
        IHubProtocolResolver protocols,
        IOptions<HubOptions> allHubs,
        IOptions<HubOptions<THub>> hub,
        ILoggerFactory loggers)
    {
        (_grid, _acknowledgementTimeout) = (grid, options.Value.AcknowledgementTimeout);
        _logger = loggers.CreateLogger("Grid.Caching.SignalR");
        _prefix = $"{options.Value.TopicPrefix}{typeof(THub).FullName}:";
        _subscriptions = new HubSubscriptions(grid, HandleAsync, _logger);
        IList<string>? supported = hub.Value.SupportedProtocols ?? allHubs.Value.SupportedProtocols;
        _protocols = [.. protocols.AllProtocols.Where(protocol => supported?.Contains(protocol.Name, StringComparer.OrdinalIgnoreCase) != false)];
    }

    public override Task OnConnectedAsync(HubConnectionContext connection)
    {
        _subscriptions.Add(connection);
        _connections.Add(connection);
        return Task.WhenAll(
            _subscriptions.JoinAsync(AllTopic, connection),
            _subscriptions.JoinAsync(ConnectionTopic(connection.ConnectionId), connection),
            string.IsNullOrEmpty(connection.UserIdentifier)
                ? Task.CompletedTask
                : _subscriptions.JoinAsync(UserTopic(connection.UserIdentifier), connection));
    }

    public override Task OnDisconnectedAsync(HubConnectionContext connection)
    {
        _connections.Remove(connection);
        return _subscriptions.RemoveAsync(connection);
    }

    public override Task SendAllAsync(string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync([AllTopic], methodName, args, [], cancellationToken);

    public override Task SendAllExceptAsync(
        string methodName, object?[] args, IReadOnlyList<string> excludedConnectionIds, CancellationToken cancellationToken = default) =>
        SendAsync([AllTopic], methodName, args, excludedConnectionIds, cancellationToken);

    public override Task SendConnectionAsync(string connectionId, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        _connections[connectionId] is { } local
            ? local.WriteAsync(new InvocationMessage(methodName, args), cancellationToken).AsTask()
            : SendAsync([ConnectionTopic(connectionId)], methodName, args, [], cancellationToken);

    public override Task SendConnectionsAsync(
        IReadOnlyList<string> connectionIds, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync(connectionIds.Select(ConnectionTopic), methodName, args, [], cancellationToken);

    public override Task SendGroupAsync(string groupName, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync([GroupTopic(groupName)], methodName, args, [], cancellationToken);

    public override Task SendGroupsAsync(
        IReadOnlyList<string> groupNames, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync(groupNames.Where(static name => name is not null).Select(GroupTopic), methodName, args, [], cancellationToken);

    public override Task SendGroupExceptAsync(
        string groupName, string methodName, object?[] args, IReadOnlyList<string> excludedConnectionIds, CancellationToken cancellationToken = default) =>
        SendAsync([GroupTopic(groupName)], methodName, args, excludedConnectionIds, cancellationToken);

    public override Task SendUserAsync(string userId, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync([UserTopic(userId)], methodName, args, [], cancellationToken);

    public override Task SendUsersAsync(IReadOnlyList<string> userIds, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync(userIds.Select(UserTopic), methodName, args, [], cancellationToken);

    public override Task AddToGroupAsync(string connectionId, string groupName, CancellationToken cancellationToken = default) =>
        ChangeGroupAsync(BackplaneMessageKind.AddToGroup, connectionId, groupName, cancellationToken);

    public override Task RemoveFromGroupAsync(string connectionId, string groupName, CancellationToken cancellationToken = default) =>
        ChangeGroupAsync(BackplaneMessageKind.RemoveFromGroup, connectionId, groupName, cancellationToken);

    public override async Task<T> InvokeConnectionAsync<T>(string connectionId, string methodName, object?[] args, CancellationToken cancellationToken)
    {
        using PendingResults.Pending pending = _pending.Add(NewId(), connectionId, typeof(T));
        InvocationMessage invocation = new(pending.Id, methodName, args);
        CompletionMessage? completion;
        try
        {
            if (_connections[connectionId] is { } local)
                completion = await InvokeAsync(local, pending, new SerializedHubMessage(invocation), cancellationToken)
                    .ConfigureAwait(false);
            else if (await RequestAsync(pending, new(BackplaneMessageKind.Invoke) { Encodings = Encode(invocation) }, cancellationToken)
                .ConfigureAwait(false))
                completion = await pending.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
            else
                throw new IOException($"Connection '{connectionId}' does not exist.");
        }
        catch (OperationCanceledException canceled) when (cancellationToken.IsCancellationRequested)
        {
            // The lifetime managers of ASP.NET Core report a cancellation like this.
            throw new HubException("Invocation canceled by the server.", canceled);
        }

        if (completion is null)
            throw new IOException($"Connection '{connectionId}' disconnected.");
        return completion.Error is { } error ? throw new HubException(error) : (T)completion.Result!;
    }

    public override Task SetConnectionResultAsync(string connectionId, CompletionMessage result)
    {
        if (_pending.Find(result.InvocationId!) is { } pending)
        {
            if (pending.ConnectionId != connectionId)
                throw new InvalidOperationException($"Connection '{connectionId}' is not the target of invocation '{result.InvocationId}'.");
            pending.TrySetResult(result);
        }

        return Task.CompletedTask;
    }

    public override bool TryGetReturnType(string invocationId, [NotNullWhen(true)] out Type? type) =>
        (type = _pending.Find(invocationId)?.ResultType) is not null;

    public void Dispose() => _subscriptions.Dispose();

    private string AllTopic => $"{_prefix}all";

    private string ConnectionTopic(string connection) => TopicOf("connection", connection);

    private string GroupTopic(string group) => TopicOf("group", group ?? throw new ArgumentNullException(nameof(group)));

    private string UserTopic(string user) => TopicOf("user", user);

    private string ServerTopic(string server) => TopicOf("server", server);

    /// <summary>Returns the topic for a name, or for its hash if the topic would be too long.</summary>
    private string TopicOf(string kind, string name) =>
        $"{_prefix}{kind}:{name}" is var topic && Encoding.UTF8.GetByteCount(topic) <= TopicLimits.MaxNameBytes
            ? topic
            : $"{_prefix}{kind}#{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)))}";

    private static string NewId() => Guid.NewGuid().ToString("N");

    private SerializedMessage[] Encode(HubMessage message) =>
        [.. _protocols.Select(protocol => new SerializedMessage(protocol.Name, protocol.GetMessageBytes(message)))];

    /// <returns>The number of servers that received the message. A subscriber to a pattern, such as a monitoring tool, is not one.</returns>
    private Task<int> PublishAsync(string name, byte[] message, CancellationToken cancellation) => _grid.GetTopic<byte[]>(name) switch
    {
        Topic<byte[]> own => own.PublishAsync(message, countsPatterns: false, cancellation).AsTask(),
        var decorated => decorated.PublishAsync(message, cancellation).AsTask(),
    };

    private Task<int[]> SendAsync(IEnumerable<string> topics, string method, object?[] arguments, IReadOnlyList<string> excluded, CancellationToken cancellation)
    {
        byte[] message = new BackplaneMessage(BackplaneMessageKind.Send)
        {
            Excluded = excluded,
            Encodings = Encode(new InvocationMessage(method, arguments)),
        }.ToBytes();
        return Task.WhenAll(topics.Select(topic => PublishAsync(topic, message, cancellation)));
    }

    /// <summary>Sends a request to the server of a connection, and returns whether there is one.</summary>
    private async Task<bool> RequestAsync(PendingResults.Pending pending, BackplaneMessage request, CancellationToken cancellation)
    {
        await _subscriptions.JoinAsync(ServerTopic(_server), connection: null).WaitAsync(cancellation).ConfigureAwait(false);
        byte[] message = (request with { Id = pending.Id, Server = _server }).ToBytes();
        return await PublishAsync(ConnectionTopic(pending.ConnectionId), message, cancellation).ConfigureAwait(false) > 0;
    }

    private Task<int> RespondAsync(BackplaneMessage request, params SerializedMessage[] result) => PublishAsync(
        ServerTopic(request.Server), new BackplaneMessage(BackplaneMessageKind.Response) { Id = request.Id, Encodings = result }.ToBytes(), default);

    private async Task ChangeGroupAsync(BackplaneMessageKind change, string connectionId, string group, CancellationToken cancellation)
    {
        ArgumentNullException.ThrowIfNull(connectionId);
        ArgumentNullException.ThrowIfNull(group);
        if (_connections[connectionId] is { } local)
        {
            await ChangeGroupAsync(change, local, group).WaitAsync(cancellation).ConfigureAwait(false);
            return;
        }

        using PendingResults.Pending pending = _pending.Add(NewId(), connectionId, typeof(RawResult));
        if (await RequestAsync(pending, new BackplaneMessage(change) { Group = group }, cancellation).ConfigureAwait(false))
            await pending.Task.WaitAsync(_acknowledgementTimeout, cancellation).ConfigureAwait(false);
    }

    private Task ChangeGroupAsync(BackplaneMessageKind change, HubConnectionContext connection, string group) =>
        change == BackplaneMessageKind.AddToGroup
            ? _subscriptions.JoinAsync(GroupTopic(group), connection)
            : LeaveAsync(GroupTopic(group), connection);

    /// <summary>Removes a connection from a topic, after the messages that were published before this call have reached it.</summary>
    private async Task LeaveAsync(string topic, HubConnectionContext connection)
    {
        if (!_subscriptions.HasJoined(topic, connection))
            return;
        using PendingResults.Pending marker = _pending.Add(NewId(), connection.ConnectionId, typeof(RawResult));
        using CancellationTokenSource timeout = new(MaxLeaveDelay);
        try
        {
            await PublishAsync(topic, new BackplaneMessage(BackplaneMessageKind.Response) { Id = marker.Id }.ToBytes(), timeout.Token)
                .ConfigureAwait(false);
            await marker.Task.WaitAsync(timeout.Token).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is GridException or OperationCanceledException)
        {
            // Messages can be lost in an outage, but the connection must still leave.
        }

        await _subscriptions.LeaveAsync(topic, connection).ConfigureAwait(false);
    }

    /// <summary>Calls a client of this server, and returns its result, or null if it disconnects.</summary>
    private static async Task<CompletionMessage?> InvokeAsync(
        HubConnectionContext connection, PendingResults.Pending pending, SerializedHubMessage invocation, CancellationToken cancellation)
    {
        using CancellationTokenRegistration closed = connection.ConnectionAborted.Register(() => pending.TrySetResult(null));
        await connection.WriteAsync(invocation, cancellation).ConfigureAwait(false);
        return await pending.Task.WaitAsync(cancellation).ConfigureAwait(false);
    }

    private async Task HandleAsync(BackplaneMessage message, HubConnectionContext[] connections)
    {
        switch (message.Kind)
        {
            case BackplaneMessageKind.Send:
                SerializedHubMessage serialized = new(message.Encodings);
                await Task.WhenAll(connections
                    .Where(connection => !message.Excluded.Contains(connection.ConnectionId))
                    .Select(connection => connection.WriteAsync(serialized).AsTask())).ConfigureAwait(false);
                break;
            case BackplaneMessageKind.Invoke when connections is [HubConnectionContext connection]:
                // The client may need further messages before it responds.
                _ = ForwardAsync(message, connection);
                break;
            case BackplaneMessageKind.AddToGroup or BackplaneMessageKind.RemoveFromGroup or BackplaneMessageKind.Invoke:
                foreach (HubConnectionContext connection in connections)
                    await ChangeGroupAsync(message.Kind, connection, message.Group).ConfigureAwait(false);
                await RespondAsync(message).ConfigureAwait(false);
                break;
            case BackplaneMessageKind.Response when _pending.Find(message.Id) is { } pending:
                pending.TrySetResult(message.Encodings is [SerializedMessage result] ? Decode(message.Id, result) : null);
                break;
        }
    }

    /// <summary>Calls a client for another server, which alone knows the type of the result.</summary>
    private async Task ForwardAsync(BackplaneMessage request, HubConnectionContext connection)
    {
        try
        {
            using PendingResults.Pending pending = _pending.Add(request.Id, connection.ConnectionId, typeof(RawResult));
            CompletionMessage? completion = await InvokeAsync(connection, pending, new SerializedHubMessage(request.Encodings), default)
                .ConfigureAwait(false);
            SerializedMessage[] result =
                completion is null ? [] : [new(connection.Protocol.Name, connection.Protocol.GetMessageBytes(completion))];
            await RespondAsync(request, result).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            LogForwardFailed(_logger, failure, connection.ConnectionId);
        }
    }

    private CompletionMessage Decode(string id, SerializedMessage result)
    {
        try
        {
            ReadOnlySequence<byte> bytes = new(result.Serialized);
            IHubProtocol? protocol = Array.Find(_protocols, protocol => protocol.Name == result.ProtocolName);
            return protocol is not null && protocol.TryParseMessage(ref bytes, _pending, out HubMessage? parsed) && parsed is CompletionMessage completion
                ? completion
                : CompletionMessage.WithError(id, $"The client's result is not a valid message of protocol '{result.ProtocolName}'.");
        }
        catch (InvalidDataException failure)
        {
            return CompletionMessage.WithError(id, $"Failed to deserialize the client's result: {failure.Message}");
        }
    }

    [LoggerMessage(EventId = 3614, Level = LogLevel.Warning, Message = "Failed to return the result of connection {Connection} to another server")]
    private static partial void LogForwardFailed(ILogger logger, Exception failure, string connection);
}
