using Grid.Client;
using Grid.Client.Stores;
using Grid.Silo.Contracts;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Stores;

/// <summary>Registers the services through which a silo uses its backing stores.</summary>
internal static class StoreServices
{
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton(CreateStores);
        services.AddSingleton<StoreInstruments>();
        services.AddSingleton<StoreReports>();
        services.AddSingleton<StoreDrain>();
        services.AddLoop<StoreStartup>();
    }

    /// <summary>The node depends on the result, so no primary can start without knowing of the registrations.</summary>
    private static RegisteredStores CreateStores(IServiceProvider services)
    {
        IServiceProvider application = ApplicationServices.Of(services);
        RegisteredStores stores = new(
            services.GetRequiredService<GridSettings>(),
            application,
            services.GetRequiredService<IGrid>,
            services.GetRequiredService<TimeProvider>(),
            services.GetRequiredService<StoreInstruments>().OnCall);
        foreach (StoreRegistration registration in application.GetServices<StoreRegistration>())
            stores.Add(registration);
        return stores;
    }
}
