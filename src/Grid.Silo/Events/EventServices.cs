using Grid.Client.Contracts.Operator;
using Grid.Security;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Events;

/// <summary>Registers the services that record events and samples for operators.</summary>
internal static class EventServices
{
    public static void AddGridEvents(this IServiceCollection services)
    {
        services.AddSingleton(static sp => new EventRing(sp.GetRequiredService<ILocalSiloDetails>(), sp.GetRequiredService<TimeProvider>()));
        services.AddSingleton<IAuditEvents>(static sp => sp.GetRequiredService<EventRing>());
        services.AddSingleton<FailureReporter>();
        services.AddSingleton<ILocalKeyspaces, LocalKeyspaces>();
        services.AddLoop<MembershipEvents>();
        services.AddLoop<SiloSampler>();
    }
}
