using Grid.Client.Connections;
using Grid.Client.Serialization;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Client.Hosting;

/// <summary>What the package Grid.Client adds to a client.</summary>
internal interface IOrleansIntegration
{
    /// <summary>Adds the services for an Orleans client or silo that the application may configure. It can be called repeatedly.</summary>
    void AddTo(IServiceCollection services);

    /// <summary>Returns whether the application has an Orleans client or a silo, whose start includes connecting.</summary>
    bool HasOrleans(IServiceProvider services);

    /// <summary>Returns the carrier of a client in a silo, or of one that must use grain calls. Otherwise returns null.</summary>
    ClientCarrier? FindGrainCarrier(IServiceProvider services);

    /// <summary>Returns the cluster that the application's Orleans client, Orleans settings and connection string select.</summary>
    ClusterTarget FindTarget(IServiceProvider services);

    /// <summary>Creates the default serializer with Orleans' codecs.</summary>
    DefaultGridSerializer CreateSerializer(IServiceProvider services);
}

/// <summary>Finds the package Grid.Client, which this assembly cannot reference.</summary>
internal static class OrleansPackage
{
    /// <summary>Null if the application does not have the package. The name is a constant, so that trimming keeps the type.</summary>
    public static IOrleansIntegration? Integration { get; } =
        Type.GetType("Grid.Client.Hosting.OrleansIntegration, Grid.Client") is { } type
            ? (IOrleansIntegration?)Activator.CreateInstance(type)
            : null;

    /// <summary>Returns the integration that applies to a client.</summary>
    public static IOrleansIntegration? Find(GridClientOptions options) => options.IgnoresOrleans ? null : Integration;

    /// <summary>Returns a sentence for an application that may expect Grid to use its Orleans cluster, or an empty string.</summary>
    public static string Advise() =>
        Array.Exists(AppDomain.CurrentDomain.GetAssemblies(), static assembly => assembly.GetName().Name == "Orleans.Core")
            ? " To use the grid in this application's own Orleans cluster, add the package Grid.Client."
            : "";
}
