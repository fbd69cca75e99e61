using Grid.Consensus;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Metadata.Consensus;

/// <summary>Starts and stops the parts of the embedded metadata store with the silo, if the silo uses that store.</summary>
internal sealed class VoterLifecycle(IServiceProvider services) : ILifecycleParticipant<ISiloLifecycle>
{
    public void Participate(ISiloLifecycle lifecycle)
    {
        if (services.GetService<VoterSupervisor>() is not { } voters)
            return;
        foreach (SiloLoop loop in (SiloLoop[])[voters, services.GetRequiredService<VoterStatus>()])
        {
            loop.Failures = services.GetRequiredService<ILoopFailures>();
            loop.Participate(lifecycle);
        }

        new VoterShutdownParticipant(voters).Participate(lifecycle);
        ActivatorUtilities.CreateInstance<VoterLinger>(services).Participate(lifecycle);
        ActivatorUtilities.CreateInstance<DuplicateVoterCheck>(services).Participate(lifecycle);
    }
}
