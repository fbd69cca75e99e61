using System.Diagnostics.CodeAnalysis;
using System.Net;
using Grid.Security.Users;
using Microsoft.AspNetCore.Connections;

namespace Grid.Security;

/// <summary>A feature of a connection whose client can be asked to stop sending.</summary>
internal interface IDrainableConnection
{
    /// <summary>Asks the client to send new requests elsewhere.</summary>
    void Leave();
}

/// <summary>Tracks the cluster's users as known to this silo, and the user of each gateway connection.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class Callers
{
    /// <summary>
    /// How long revoked connections stay open, so that a client that added the first user or changed its password still receives the reply.
    /// </summary>
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<ConnectionContext, Caller?> _connections = [];
    private readonly Dictionary<ConnectionContext, Login> _logins = [];
    private readonly Dictionary<string, (Caller Caller, int Connections)> _clients = new(StringComparer.Ordinal);
    private readonly TaskCompletionSource _known = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile UserTable _users = UserTable.Empty;

    /// <summary>The current users.</summary>
    public UserTable Users => _users;

    /// <summary>Completes when the silo has loaded the users.</summary>
    public Task Known => _known.Task;

    /// <summary>
    /// Updates the users. Disconnects clients whose user or password was removed, and clients that connected before users existed.
    /// </summary>
    public void Learn(UserTable users)
    {
        ConnectionContext[] over;
        lock (_lock)
        {
            _users = users;
            over = [.. _connections.Keys.Where(connection => !IsStillWelcome(connection))];
        }

        // Requests that are in flight when a connection is aborted have an unknown outcome.
        foreach (ConnectionContext connection in over)
            connection.Features.Get<IDrainableConnection>()?.Leave();
        _known.TrySetResult();
        if (over.Length > 0)
            _ = EndAsync(over);
    }

    private async Task EndAsync(ConnectionContext[] connections)
    {
        await Task.Delay(CloseTimeout).ConfigureAwait(false);
        ConnectionContext[] left;
        lock (_lock)
            left = [.. connections.Where(_connections.ContainsKey)];
        foreach (ConnectionContext connection in left)
            connection.Abort(new ConnectionAbortedException("The cluster's users have changed. Log in again."));
    }

    /// <summary>Registers an anonymous connection.</summary>
    /// <returns>False if the cluster has users.</returns>
    public bool TryAdd(ConnectionContext connection)
    {
        lock (_lock)
            return !_users.HasUsers && _connections.TryAdd(connection, null);
    }

    /// <summary>Registers an authenticated connection.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="login">The verified credentials.</param>
    /// <param name="client">The key of the client's ID.</param>
    /// <param name="caller">The client that owns the connection.</param>
    /// <returns>False if the user was removed or has a new password, or if another user has a client with this ID.</returns>
    public bool TryAdd(ConnectionContext connection, Login login, string client, [NotNullWhen(true)] out Caller? caller)
    {
        lock (_lock)
        {
            (Caller? known, int connections) = _clients.GetValueOrDefault(client);
            caller = known ?? new Caller(login.User.Name, client) { Address = connection.RemoteEndPoint };
            if (caller.User != login.User.Name || !login.IsValidIn(_users))
                return false;
            _clients[client] = (caller, connections + 1);
            _connections.Add(connection, caller);
            _logins.Add(connection, login);
            return true;
        }
    }

    /// <summary>Unregisters a closed connection.</summary>
    public void Remove(ConnectionContext connection)
    {
        lock (_lock)
        {
            if (!_connections.Remove(connection, out Caller? caller) || caller is null)
                return;
            _logins.Remove(connection);
            int left = _clients[caller.Client].Connections - 1;
            if (left == 0)
                _clients.Remove(caller.Client);
            else
                _clients[caller.Client] = (caller, left);
        }
    }

    /// <summary>Returns the client with an ID or a <see cref="Caller.Sender"/>, or null if it is not connected to this silo's gateway.</summary>
    public Caller? Find(string key)
    {
        int mark = key.IndexOf(Caller.ObjectMark, StringComparison.Ordinal);
        lock (_lock)
            return _clients.GetValueOrDefault(mark < 0 ? key : key[..mark]).Caller is { } caller && (mark < 0 || caller.Sender == key) ? caller : null;
    }

    /// <summary>The authenticated clients.</summary>
    public Caller[] Connected
    {
        get
        {
            lock (_lock)
                return [.. _clients.Values.Select(static client => client.Caller)];
        }
    }

    /// <summary>Returns the user name of a connection, or an empty string if it is anonymous.</summary>
    public string UserOf(ConnectionContext connection)
    {
        lock (_lock)
            return _connections.GetValueOrDefault(connection)?.User ?? "";
    }

    /// <summary>The number of connections.</summary>
    public int Count
    {
        get
        {
            lock (_lock)
                return _connections.Count;
        }
    }

    /// <summary>Returns the highest number of connections of one user or, for anonymous clients, from one address.</summary>
    public int CountOfBusiestClient()
    {
        lock (_lock)
        {
            return _connections.CountBy(static pair => pair.Value?.User ?? (object?)AddressOf(pair.Key) ?? "")
                .Select(static client => client.Value).DefaultIfEmpty().Max();
        }
    }

    /// <summary>Returns the number of connections of a user.</summary>
    public int CountOf(string user)
    {
        lock (_lock)
            return _connections.Values.Count(caller => caller?.User == user);
    }

    /// <summary>Counts the connections of the same user as a registered connection or, if it is anonymous, from the same address.</summary>
    /// <param name="connection">The connection, which is included in the count.</param>
    /// <param name="user">The connection's user, or an empty string if it is anonymous.</param>
    public int CountLike(ConnectionContext connection, out string user)
    {
        lock (_lock)
        {
            string own = _connections.GetValueOrDefault(connection)?.User ?? "";
            user = own;
            IPAddress? address = AddressOf(connection);
            return _connections.Count(pair => own.Length > 0 ? pair.Value?.User == own : pair.Value is null && Equals(AddressOf(pair.Key), address));
        }
    }

    private static IPAddress? AddressOf(ConnectionContext connection) => (connection.RemoteEndPoint as IPEndPoint)?.Address;

    private bool IsStillWelcome(ConnectionContext connection) =>
        _logins.TryGetValue(connection, out Login? login) && (_users.HasUsers || login.RequiresUsers)
            ? login.IsValidIn(_users)
            : !_users.HasUsers;
}
