using Grid.Node.FullSync;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Snapshots;

/// <summary>Enables the process's <see cref="TieringPause"/> if <see cref="GridProcessOptions.PauseTieredCompilation"/> is set.</summary>
internal sealed class TieringPauseRequest(IOptions<GridProcessOptions> process) : ILifecycleParticipant<ISiloLifecycle>
{
    public void Participate(ISiloLifecycle observer)
    {
        if (process.Value.PauseTieredCompilation)
            TieringPause.OfProcess.IsEnabled = true;
    }
}
