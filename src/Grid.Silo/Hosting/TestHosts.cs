using System.Diagnostics;
using Grid.Silo.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Storage;

namespace Grid.Silo.Hosting;

/// <summary>Adapts a hosted silo to the test hosts of ASP.NET Core and Orleans. Recognizes them by name, to avoid depending on them.</summary>
internal sealed class TestHosts(IServiceCollection services)
{
    private const string WebTestServer = "Microsoft.AspNetCore.TestHost.TestServer";
    private const string OrleansTestCluster = "Orleans.TestingHost.InProcessTestCluster";

    /// <summary>Whether the application runs in <c>WebApplicationFactory</c>. Valid after the host has been built.</summary>
    /// <remarks><c>UseTestServer()</c> registers the server by type, and the factory registers it by a method.</remarks>
    public bool HasWebTestServer => services.Any(static service =>
        !service.IsKeyedService && (service.ImplementationType ?? service.ImplementationFactory?.Method.ReturnType)?.FullName == WebTestServer);

    /// <summary>Call this before the silo chooses its clustering.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.TryAddSingleton(new TestHosts(services));
        if (services.Any(IsMembershipTable) || !IsCalledByTestCluster())
            return;

        // The embedded store cannot work on the test cluster's in-memory transport. Refer to the table that the cluster registers later.
        services.AddSingleton(_ => services.Last(IsMembershipTable).ImplementationInstance as IMembershipTable
            ?? throw new OrleansConfigurationException(
                "The test cluster has no membership. Set UseTestClusterMembership to true, or configure clustering before AddGrid()."));
        services.TryAddKeyedSingleton<IGrainStorage>(
            GridConstants.RecordStorage, static (provider, _) => RecordStorages.Fallback(provider, GridConstants.RecordStorage));
    }

    private static bool IsMembershipTable(ServiceDescriptor service) => service.ServiceType == typeof(IMembershipTable) && !service.IsKeyedService;

    /// <remarks>
    /// The test cluster registers its services after the application's code has run, so only the call stack shows it. The frames below a
    /// task's completion belong to other work, such as an earlier test's cluster.
    /// </remarks>
    private static bool IsCalledByTestCluster() => new StackTrace().GetFrames()
        .Select(static frame => DiagnosticMethodInfo.Create(frame))
        .TakeWhile(static method => method is not { DeclaringTypeName: "System.Threading.Tasks.Task", Name: "RunContinuations" })
        .Any(static method => method?.DeclaringTypeName?.StartsWith(OrleansTestCluster, StringComparison.Ordinal) == true);
}
