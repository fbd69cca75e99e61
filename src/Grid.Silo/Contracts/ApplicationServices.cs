using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Contracts;

/// <summary>The container that creates the procedures and backing stores of a silo that has a container of its own.</summary>
internal sealed record ApplicationServices(IServiceProvider Provider)
{
    /// <summary>Returns the application's services for any silo.</summary>
    public static IServiceProvider Of(IServiceProvider silo) => silo.GetService<ApplicationServices>()?.Provider ?? silo;
}
