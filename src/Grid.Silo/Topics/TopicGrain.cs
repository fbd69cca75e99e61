using Grid.Client;
using Grid.Client.Contracts;
using Grid.Security;
using Grid.Security.Users;
using Grid.Storage;
using Orleans.Concurrency;
using Orleans.Placement;

namespace Grid.Silo.Topics;

/// <summary>Hosts an external client's <see cref="TopicSession"/>, preferably on the silo of its gateway.</summary>
[Reentrant, PreferLocalPlacement, Immovable, GrainType(TypeName)]
internal sealed class TopicGrain(TopicHub hub, TopicSessionLimit limit, CallGate gate, AuditLog audit, PagePool pages, TimeProvider time)
    : Grain, ITopicGrain, IIncomingGrainCallFilter
{
    public const string TypeName = "grid-topic";

    public static readonly TimeSpan IdleCheckPeriod = TimeSpan.FromSeconds(15);

    private TopicSession? _session;
    private bool _wasUsed;

    public async Task Invoke(IIncomingGrainCallContext context)
    {
        if (context.Request.GetInterfaceType() == typeof(ITopicGrain) || CallGate.IsOfClient(context))
        {
            KnownUser? user = await gate.IdentifyAsync(context, typeof(ITopicGrain));
            _session?.Authorize(user);
            _wasUsed = true;
        }

        await context.Invoke();
    }

    public Task OpenAsync()
    {
        if (_session is not null)
            return Task.CompletedTask;
        if (!limit.TryEnter())
        {
            DeactivateOnIdle();
            throw TopicSessionLimit.CreateError();
        }

        _session = new TopicSession(hub, pages.Memory.Retained.TopicMessages, time, audit.Denied);
        this.RegisterGrainTimer(CloseIfIdleAsync, IdleCheckPeriod, IdleCheckPeriod);
        return Task.CompletedTask;
    }

    public async Task<TopicResult[]?> ExecuteAsync(TopicRequest[] requests)
    {
        if (_session is { } session)
            return await Task.WhenAll(requests.Select(session.ExecuteAsync));
        DeactivateOnIdle();
        return null;
    }

    public async Task<TopicDelivery[]?> PollAsync()
    {
        if (_session is not { } session)
        {
            DeactivateOnIdle();
            return null;
        }

        return await session.PollAsync();
    }

    public Task CloseAsync()
    {
        EndSession();
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        EndSession();
        return Task.CompletedTask;
    }

    private Task CloseIfIdleAsync()
    {
        bool wasUsed = _wasUsed;
        _wasUsed = false;
        return wasUsed ? Task.CompletedTask : CloseAsync();
    }

    private void EndSession()
    {
        if (_session is null)
            return;
        _session.Close();
        _session = null;
        limit.Exit();
    }
}

/// <summary>Limits the number of topic sessions on a silo.</summary>
internal sealed class TopicSessionLimit
{
    public const int Max = 10_000;

    private int _count;

    public int Count => Volatile.Read(ref _count);

    public static GridOverloadedException CreateError() => new($"The silo has reached its limit of {Max} clients that use topics.");

    public bool TryEnter()
    {
        if (Interlocked.Increment(ref _count) <= Max)
            return true;
        Exit();
        return false;
    }

    public void Exit() => Interlocked.Decrement(ref _count);
}
