using System.Reflection;
using Grid.Node.Copies;
using Grid.Silo.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization.Configuration;

[assembly: TypeManifestProvider(typeof(UnusedGrainFilter))]

namespace Grid.Silo.Hosting;

/// <summary>
/// Removes Grid's grains from a silo that references this assembly but has not called <c>AddGrid()</c>, as with a feature flag. Orleans
/// would otherwise place them there.
/// </summary>
internal sealed class UnusedGrainFilter(IServiceProviderIsService? services = null) : TypeManifestProviderBase
{
    protected override void ConfigureInner(TypeManifestOptions options)
    {
        if (services is null || !services.IsService(typeof(ILocalSiloDetails)) || services.IsService(typeof(CopyHost)))
            return;

        // The order of an assembly's providers is undefined, but each takes effect only once.
        Assembly own = typeof(UnusedGrainFilter).Assembly;
        foreach (TypeManifestProviderAttribute generated in own.GetCustomAttributes<TypeManifestProviderAttribute>())
        {
            if (generated.ProviderType != typeof(UnusedGrainFilter))
                ((ITypeManifestProvider)Activator.CreateInstance(generated.ProviderType)!).Configure(options);
        }

        options.InterfaceImplementations.RemoveWhere(type => type.Assembly == own);
    }
}
