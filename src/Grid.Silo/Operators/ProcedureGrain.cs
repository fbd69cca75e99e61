using Grid.Client.Contracts;
using Grid.Security;
using Grid.Silo.Commands;
using Grid.Silo.Membership;
using Grid.Silo.Shards;
using Orleans.Concurrency;
using Orleans.Placement;

namespace Grid.Silo.Operators;

/// <summary>Reaches the procedures of the silo in its key.</summary>
[Alias("Grid.ISiloProceduresGrain")]
internal interface ISiloProceduresGrain : IGrainWithStringKey
{
    [Alias("Contains")]
    Task<bool> ContainsAsync(string procedure);
}

/// <summary>Asks all silos for a procedure, because any of them can become a primary.</summary>
[StatelessWorker(maxLocalWorkers: -1, removeIdleWorkers: false), Reentrant, GrainType("grid-procedures")]
internal sealed class ProcedureGrain(SiloMembership membership, CallGate gate, IGrainFactory grains)
    : IProcedureGrain, IIncomingGrainCallFilter
{
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Every user may ask, because calling a procedure needs no permission either.</summary>
    public async Task Invoke(IIncomingGrainCallContext context)
    {
        await gate.IdentifyAsync(context, typeof(IProcedureGrain));
        await context.Invoke();
    }

    public async Task<string[]> FindSilosWithoutAsync(string procedure)
    {
        string[] silos = [.. membership.Current.Alive.Union([membership.Local])];
        bool[] confirmed = await Task.WhenAll(silos.Select(silo => ConfirmsAsync(silo, procedure)));
        return [.. silos.Where((_, i) => !confirmed[i]).Select(static silo => SiloAddress.FromParsableString(silo).Endpoint.ToString())];
    }

    private async Task<bool> ConfirmsAsync(string silo, string procedure)
    {
        try
        {
            ISiloProceduresGrain there = grains.GetGrain<ISiloProceduresGrain>(SiloBoundKey.For("procedures", silo));
            return await there.ContainsAsync(procedure).WaitAsync(ResponseTimeout);
        }
        catch (Exception failure) when (failure is TimeoutException or OrleansException or TypeLoadException)
        {
            // A new silo without Grid, which is not excluded from the view yet, cannot decode the request.
            return false;
        }
    }
}

/// <inheritdoc cref="ISiloProceduresGrain"/>
[SiloBoundPlacement, Immovable, GrainType("grid-silo-procedures")]
internal sealed class SiloProceduresGrain(ProcedureCommands procedures) : Grain, ISiloProceduresGrain
{
    public Task<bool> ContainsAsync(string procedure) => Task.FromResult(procedures.Contains(procedure));
}
