using System.Reflection;
using Grid.Client;
using Grid.Client.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Serialization;

namespace Grid.Silo.Commands;

/// <summary>A procedure with the serializer for its arguments, results and values.</summary>
internal sealed record InstalledProcedure(GridProcedure Procedure, IGridSerializer Serializer);

/// <summary>Finds a silo's procedures: those in its services, and those in the assemblies that its settings name.</summary>
internal static class ProcedureCatalog
{
    private const string SettingName = $"{GridConstants.ConfigurationSection}:{nameof(GridOptions.ProcedureAssemblies)}";

    /// <param name="services">Provides registered procedures and the constructor arguments of loaded ones.</param>
    /// <param name="assemblies">The value of <see cref="GridOptions.ProcedureAssemblies"/>.</param>
    /// <param name="serializer">The serializer of the host's client.</param>
    /// <exception cref="OptionsValidationException">An assembly cannot be loaded or has no procedures.</exception>
    public static List<InstalledProcedure> Load(IServiceProvider services, string? assemblies, IGridSerializer serializer)
    {
        List<InstalledProcedure> procedures = [.. services.GetServices<GridProcedure>().Select(procedure => new InstalledProcedure(procedure, serializer))];
        foreach (string path in (assemblies ?? "").Split(';', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            int count = procedures.Count;
            try
            {
                procedures.AddRange(LoadAssembly(services, Path.GetFullPath(path), serializer));
            }
            catch (Exception failure) when (failure is not OutOfMemoryException)
            {
                throw Invalid($"failed to load procedures from '{path}': {failure.Message.TrimEnd()} Correct the path, or deploy the assembly with its dependencies.");
            }

            if (procedures.Count == count)
                throw Invalid($"'{path}' has no public class that derives from GridProcedure<TArgument, TResult>.");
        }

        return procedures;
    }

    private static IEnumerable<InstalledProcedure> LoadAssembly(IServiceProvider services, string path, IGridSerializer serializer)
    {
        // LoadFrom shares Grid's assemblies with the host, and finds other dependencies next to the file.
        Assembly assembly = Assembly.LoadFrom(path);

        // The host's Orleans serializer was built without this assembly, so it lacks the codecs of its types.
        if (serializer is DefaultGridSerializer)
        {
            Serializer orleans = new ServiceCollection().AddSerializer(builder => builder.AddAssembly(assembly)).BuildServiceProvider()
                .GetRequiredService<Serializer>();
            serializer = new OrleansGridSerializer(() => orleans);
        }

        return assembly.GetExportedTypes()
            .Where(static type => type is { IsAbstract: false, ContainsGenericParameters: false } && type.IsSubclassOf(typeof(GridProcedure)))
            .Select(type => new InstalledProcedure((GridProcedure)ActivatorUtilities.CreateInstance(services, type), serializer));
    }

    private static OptionsValidationException Invalid(string problem) => new(Options.DefaultName, typeof(GridOptions), [$"{SettingName}: {problem}"]);
}
