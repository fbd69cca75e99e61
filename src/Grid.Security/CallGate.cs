using System.Collections.Concurrent;
using System.Net;
using System.Text;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Formats.Operations;
using Grid.Security.OrleansInternals;
using Grid.Security.Users;

namespace Grid.Security;

/// <summary>
/// Authorizes calls to client-facing grains: identifies the user, then allows, modifies or rejects the call. All calls are allowed if the
/// cluster has no users or the call comes from inside a silo. The sender of a call identifies its connection, because
/// <see cref="FrameGuard"/> has written it.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class CallGate(
    Callers callers, ClientLimits limits, ClientNumbers numbers, ICallerDirectory directory, AuditLog audit, BatchAudit batches)
{
    private const int GuestsMax = 1000;
    private const string NotLoggedIn = "The cluster requires authentication, and this client has not logged in.";

    private readonly ConcurrentDictionary<string, Caller> _guests = new(StringComparer.Ordinal);

    /// <summary>Identifies the client that calls a silo's front. Its requests are authorized one by one, as on a connection.</summary>
    /// <returns>Null if the caller needs no login.</returns>
    public async ValueTask<Caller?> IdentifyAtFrontAsync(IIncomingGrainCallContext call)
    {
        if (IsFree(call))
            return null;
        (Caller caller, KnownUser user) = await FindAsync(call);
        return call.Request.GetInterfaceType() == typeof(IFrontGrain)
            ? caller
            : throw Denied(user, $"call {call.InterfaceName} of {call.TargetId.Type}");
    }

    /// <summary>
    /// Authorizes a call to a grain whose methods each require a permission, on a keyspace or on the cluster. See
    /// <see cref="MethodPermissions"/>.
    /// </summary>
    /// <param name="call">The call.</param>
    /// <param name="contract">The grain interface that clients use.</param>
    /// <param name="runAsUser">Replaces the grain's method for an authorized user, if it must know that user.</param>
    public Task CheckAsync(IIncomingGrainCallContext call, Type contract, Func<KnownUser, Task>? runAsUser = null) =>
        IsFree(call) ? InvokeAsync(call, contract, caller: null) : CheckRightAsync(call, contract, runAsUser);

    /// <summary>Returns the user of a call to a grain that checks permissions itself, or null if the caller has all permissions.</summary>
    /// <param name="call">The call.</param>
    /// <param name="contract">The only grain interface that clients may call.</param>
    public async ValueTask<KnownUser?> IdentifyAsync(IIncomingGrainCallContext call, Type contract)
    {
        if (IsFree(call))
            return null;
        (_, KnownUser user) = await FindAsync(call, isSoonAgain: true);
        return call.Request.GetInterfaceType() == contract ? user : throw Denied(user, $"call {call.InterfaceName} of {call.TargetId.Type}");
    }

    /// <summary>Returns the user of a direct connection, or null if the cluster has no users.</summary>
    /// <param name="caller">The client, or null if it has not logged in.</param>
    /// <exception cref="GridAccessDeniedException">The client has not logged in, or its user was removed.</exception>
    public KnownUser? Identify(Caller? caller) => callers.Users is { HasUsers: true } users
        ? (caller is null ? null : users.Find(caller.User)) ?? throw new GridAccessDeniedException(NotLoggedIn)
        : null;

    /// <summary>Authorizes and audits a control call, as <see cref="CheckAsync"/> does for the grain call that it stands for.</summary>
    /// <exception cref="GridAccessDeniedException">The call is not allowed.</exception>
    public void Check(Caller? caller, in ClientCall call)
    {
        if (Identify(caller) is { } user)
            Authorize(user, call, isKnown: true);
        AuditIfDestructive(call, caller?.User ?? "", caller?.Address);
    }

    /// <summary>Authorizes a batch, and marks the operations that the user has no permission for.</summary>
    /// <param name="caller">The client, or null if it has not logged in.</param>
    /// <param name="from">The client's address.</param>
    /// <param name="batch">The batch. Borrowed bytes are replaced by a copy if they need a mark.</param>
    /// <returns>The reason why the whole batch is rejected, or null if it is accepted.</returns>
    public ValueTask<string?> AuthorizeAsync(Caller? caller, EndPoint? from, ref BatchBytes batch)
    {
        if (!callers.Users.HasUsers)
        {
            batches.Record("", from, batch);
            return default;
        }

        if (caller is null || callers.Users.Find(caller.User) is not { } user)
            return new ValueTask<string?>(NotLoggedIn);
        Inspect(user, from, ref batch);
        Task<bool> mayUse = numbers.MayUseAsync(caller, RequestHeader.ReadClient(batch.Span));
        return mayUse is { IsCompletedSuccessfully: true, Result: true } ? default : DenialAsync(user, mayUse);

        async ValueTask<string?> DenialAsync(KnownUser user, Task<bool> mayUse) =>
            await mayUse.ConfigureAwait(false) ? null : DeniedNumber(user).Message;
    }

    /// <summary>Returns whether a client may read the keyspace with this UTF-8 name.</summary>
    public bool MayRead(Caller? caller, ReadOnlySpan<byte> keyspace, GridPermissions needed = GridPermissions.Read) =>
        !callers.Users.HasUsers || (caller is not null && callers.Users.Find(caller.User) is { } user && user.On(keyspace).HasFlag(needed));

    /// <summary>Audits a denial, and returns its exception.</summary>
    public GridAccessDeniedException Denied(KnownUser user, string what, UserGrant? needed = null)
    {
        audit.Denied(user.Name, what);
        string grant = needed is null ? "" : $", which needs '{needed}'";
        return new GridAccessDeniedException(
            $"User '{user.Name}' does not have permission to {what}{grant}. An administrator can grant it with 'grid user grant --add'.");
    }

    /// <summary>Returns whether a call comes from an external client rather than a silo process.</summary>
    internal static bool IsOfClient(IIncomingGrainCallContext call) => OrleansNames.IsExternalClient(call.SourceId);

    private bool IsFree(IIncomingGrainCallContext call) => !callers.Users.HasUsers || !IsOfClient(call);

    private Task InvokeAsync(IIncomingGrainCallContext call, Type contract, Caller? caller)
    {
        if (call.Request.GetInterfaceType() == contract)
            AuditIfDestructive(new ClientCall(call), caller?.User ?? (IsOfClient(call) ? "" : IAuditLog.SiloUser), caller?.Address);
        return contract == typeof(IKeyspaceGrain) ? limits.KeyspaceAsync(call) : call.Invoke();
    }

    private void AuditIfDestructive(in ClientCall call, string user, EndPoint? from)
    {
        if (DestructiveCalls.Describe(call) is { } what)
            audit.Destroys(user, from, what);
    }

    /// <summary>Marks the operations that the user has no permission for, and audits the destructive ones among the others.</summary>
    private void Inspect(KnownUser user, EndPoint? from, ref BatchBytes batch)
    {
        if (BatchPermissions.Refuse(user, ref batch, out bool needsAudit) is { } refused)
            audit.Denied(user.Name, $"run {refused.Kind} on keyspace '{refused.Keyspace}'");
        if (needsAudit)
            batches.Record(user.Name, from, batch);
    }

    private async Task CheckRightAsync(IIncomingGrainCallContext context, Type contract, Func<KnownUser, Task>? runAsUser)
    {
        ClientCall call = new(context);
        bool isKnown = call.Contract == contract;
        (Caller caller, KnownUser user) = await FindAsync(context, isKnown && MethodPermissions.IsNextPiece(call));
        Authorize(user, call, isKnown);
        if (runAsUser is null)
        {
            await InvokeAsync(context, contract, caller);
            return;
        }

        AuditIfDestructive(call, caller.User, caller.Address);
        await runAsUser(user);
    }

    /// <summary>The check that grain calls and control frames share.</summary>
    /// <param name="user">The caller's user.</param>
    /// <param name="call">The call.</param>
    /// <param name="isKnown">Whether the call uses the interface that its grain offers to clients.</param>
    private void Authorize(KnownUser user, in ClientCall call, bool isKnown)
    {
        string? keyspace = isKnown ? MethodPermissions.KeyspaceOf(call) : null;
        GridPermissions has = keyspace is null ? user.Everywhere : user.EffectiveOn(Encoding.UTF8.GetBytes(keyspace));

        // Administer and Export imply View.
        if ((has & (GridPermissions.Administer | GridPermissions.Export)) != 0)
            has |= GridPermissions.View;
        GridPermissions? needed = isKnown ? MethodPermissions.Of(call) : null;
        if (needed is null || (needed & ~has) != 0)
        {
            string target = keyspace is null ? $"of {call.TargetId.Type}" : $"on keyspace '{keyspace}'";
            throw Denied(user, $"call {call.MethodName} {target}", needed is { } missing ? UserGrant.For(keyspace, missing) : null);
        }

        if (needed is GridPermissions.Administer)
            audit.Administers(user.Name, TextOf(call));
        else if (needed is GridPermissions.Export && !MethodPermissions.IsNextPiece(call))
            audit.Exports(user.Name, TextOf(call));
    }

    /// <summary>
    /// Identifies the caller by its <see cref="Caller.Sender"/>. Queries the other silos if it is connected to another gateway.
    /// </summary>
    /// <param name="call">The call.</param>
    /// <param name="isSoonAgain">Whether the call is part of a series, so that the cached caller can be reused.</param>
    private async Task<(Caller Caller, KnownUser User)> FindAsync(IIncomingGrainCallContext call, bool isSoonAgain = false)
    {
        string client = call.SourceId!.Value.Key.ToString()!;
        Caller? caller = callers.Find(client) ?? (isSoonAgain ? _guests.GetValueOrDefault(client) : null);
        if (caller is null)
        {
            (string[] users, bool isComplete) = await directory.AskOtherSilosAsync(client);
            if (users is [string name])
                caller = GuestOf(name, client);
            else if (users.Length == 0 && !isComplete)
                throw Unverified($"a silo did not respond within {ICallerDirectory.Timeout.TotalSeconds} s");
            else if (users.Length == 0 && client.Contains(Caller.ObjectMark, StringComparison.Ordinal))
                throw Unverified("the connection that carried the call is closed");
        }

        if (caller is null || callers.Users.Find(caller.User) is not { } user)
            throw new GridAccessDeniedException(NotLoggedIn);
        return (caller, user);
    }

    /// <summary>Returns the same instance for every call, because the client's numbers and tickets belong to it.</summary>
    private Caller GuestOf(string user, string client)
    {
        if (_guests.Count >= GuestsMax)
            _guests.Clear();
        return _guests.AddOrUpdate(client, static (id, name) => new Caller(name, id), static (id, known, name) => known.User == name ? known : new Caller(name, id), user);
    }

    private static GridUnavailableException Unverified(string why) => new($"Could not verify this client's login: {why}. Try again.");

    private GridAccessDeniedException DeniedNumber(KnownUser user) => Denied(user, $"use the client number of another user, or more than {Caller.MaxNumbers} numbers on a connection");

    /// <summary>Formats a call with its loggable arguments: numbers, silo names, and users with their grants.</summary>
    private static string TextOf(ClientCall call)
    {
        IEnumerable<object?> arguments = Enumerable.Range(0, call.ArgumentCount).Select(call.GetArgument);
        return $"{call.MethodName}({string.Join(", ", arguments.Select(TextOf))})";
    }

    private static string TextOf(object? argument) => argument switch
    {
        UserRecord user => $"{user.Name} {string.Join(' ', user.Grants)}".TrimEnd(),
        FollowRequest follow => $"{follow.Name}{(follow.Replace ? " replace" : "")}{(follow.IsDryRun ? " dry-run" : "")}",
        PromoteRequest promote => promote.Force ? "forced" : "planned",
        string or int or bool or UserEdit => $"{argument}",
        _ => "...",
    };
}
