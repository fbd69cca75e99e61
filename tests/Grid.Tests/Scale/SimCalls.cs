using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Grid.Silo.Contracts;
using Grid.Silo.Services;
using Grid.Tests.Simulation;

namespace Grid.Tests.Scale;

/// <summary>An interface whose calls a function receives by name.</summary>
[SuppressMessage("Performance", "CA1852", Justification = "A proxy is derived from it at run time.")]
internal class NamedCalls : DispatchProxy
{
    private Func<string, object?[], object> _receive = null!;

    public static T Of<T>(Func<string, object?[], object> receive)
        where T : class
    {
        T proxy = Create<T, NamedCalls>();
        ((NamedCalls)(object)proxy)._receive = receive;
        return proxy;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => _receive(targetMethod!.Name, args!);
}

/// <summary>Carries a silo's calls to other silos and to shards over the simulated network, in place of Orleans.</summary>
internal sealed class SimCalls(SimCluster cluster, SimNode node) : IGridSiloServiceClient
{
    private const long HandOverPollUs = 2000;

    private readonly Dictionary<string, IGridSiloService> _services = [];

    public TimeProvider Time => node.Silo.Scheduler;

    [SuppressMessage("Reliability", "CA2012", Justification = "The proxy returns each ValueTask to its only consumer.")]
    public IGrainFactory Grains => field ??= NamedCalls.Of<IGrainFactory>((_, key) =>
        NamedCalls.Of<IShardReplicationGrain>((method, arguments) => CallShard((int)(long)key[0]!, method, arguments)));

    private World World => cluster.World;

    public IGridSiloService At(SiloAddress silo) => At(silo.ToParsableString());

    public IGridSiloService At(string silo)
    {
        if (!_services.TryGetValue(silo, out IGridSiloService? service))
            _services[silo] = service = Connect(cluster.NodeOf(silo));
        return service;
    }

    private IGridSiloService Connect(SimNode to) => NamedCalls.Of<IGridSiloService>((method, arguments) => CallSilo(to, method, arguments));

    /// <summary>Calls the same services as <see cref="GridSiloService"/>, which exists only inside Orleans.</summary>
    [SuppressMessage("Reliability", "CA2012", Justification = "The proxy returns each ValueTask to its only consumer.")]
    private object CallSilo(SimNode to, string method, object?[] arguments) => method switch
    {
        nameof(IGridSiloService.GreetAsync) => Call(to, Causes.Heartbeats, () => to.Membership.Current.Version),
        nameof(IGridSiloService.GetFactsAsync) => Call(to, Causes.Reports, to.Facts.Answer),
        nameof(IGridSiloService.NoteFactsAsync) => new ValueTask(Call(to, Causes.Reports, () => Note(to, (SiloFacts)arguments[0]!)).AsTask()),
        nameof(IGridSiloService.GetReignsAsync) => Call(to, Causes.Routing, to.Silo.Front.Shards.Shards),
        nameof(IGridSiloService.GetReignsOfAsync) => Call<int[]>(to.Silo, Causes.Routing, respond =>
            to.Run(Causes.Routing, async () => respond(await to.Map.PollForRelayAsync((string)arguments[0]!)))),
        nameof(IGridSiloService.GetPlacesAsync) => Call(to, World.Cause, to.Facts.Placement.Read),
        nameof(IGridSiloService.FindSilentAsync) =>
            Call(to, Causes.Suspension, () => to.Suspicions.FindSilent((string[])arguments[0]!, (long)arguments[1]!)),
        _ => throw World.Violation($"{node.Name} calls {method}, which {to.Name} does not have"),
    };

    private static bool Note(SimNode to, SiloFacts facts)
    {
        to.Rebalancer.OnReport(affectsLayout: to.Facts.Note(facts));
        return true;
    }

    private ValueTask<string?> CallShard(int shard, string method, object?[] arguments)
    {
        if (World.Directory[shard] is not { } silo)
            return new ValueTask<string?>("the shard has no primary");
        return Call<string?>(silo, World.Cause, respond =>
        {
            string cause = World.Cause;
            World.Cause = Causes.Copies;
            Execute(silo.Slot(shard).Primary, method, arguments, problem =>
            {
                World.Cause = cause;
                respond(problem);
            });
        });
    }

    private void Execute(SimPrimary? primary, string method, object?[] arguments, Action<string?> respond)
    {
        if (primary is not { Core.IsDown: false })
        {
            respond("the shard has no primary there");
        }
        else if (method == nameof(IShardReplicationGrain.HandOverAsync))
        {
            if (primary.HandOver((string)arguments[0]!) is { } obstacle)
                respond(obstacle);
            else
                AwaitSuccessor(primary, World.NowMs + primary.Options.HandOverMs, respond);
        }
        else
        {
            if (method == nameof(IShardReplicationGrain.WantAsync))
                primary.Want((string[])arguments[0]!);
            respond(null);
        }
    }

    private void AwaitSuccessor(SimPrimary primary, long untilMs, Action<string?> respond)
    {
        if (World.Directory[primary.Copy.Shard] != primary.Silo)
            respond(null);
        else if (World.NowMs >= untilMs)
            respond("the handover was given up");
        else
            World.After(HandOverPollUs, primary.Silo, () => AwaitSuccessor(primary, untilMs, respond));
    }

    private ValueTask<T> Call<T>(SimNode to, string cause, Func<T> answer) => Call<T>(to.Silo, cause, respond => respond(answer()));

    /// <summary>A call that is lost never completes.</summary>
    private ValueTask<T> Call<T>(SimSilo to, string cause, Action<Action<T>> handle)
    {
        TaskCompletionSource<T> response = new();
        cluster.Costs.CountCall(cause, node.Silo, to);
        World.Announce(node.Silo, to, () => handle(result => World.Announce(to, node.Silo, () => response.SetResult(result))));
        return new ValueTask<T>(response.Task);
    }
}
