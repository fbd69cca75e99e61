using Grid.Silo.Services;
using Orleans.Runtime.Services;
using Orleans.Services;

namespace Grid.Silo.Contracts;

/// <summary>Resolves the service of a given silo.</summary>
internal interface IGridSiloServiceClient : IGrainServiceClient<IGridSiloService>
{
    /// <summary>The clock for the timeouts of calls. Only a simulated network has another one than the system's.</summary>
    TimeProvider Time => TimeProvider.System;

    /// <summary>Returns the service on <paramref name="silo"/>.</summary>
    IGridSiloService At(SiloAddress silo);

    /// <summary>Returns the service on the silo with the given parsable address.</summary>
    IGridSiloService At(string silo) => At(SiloAddress.FromParsableString(silo));
}

internal sealed class GridSiloServiceClient(IServiceProvider services) : GrainServiceClient<IGridSiloService>(services), IGridSiloServiceClient
{
    public IGridSiloService At(SiloAddress silo) => GetGrainService(silo);
}
