using Aspire.Hosting;

namespace Grid.Aspire.Hosting;

/// <summary>The program that runs a silo.</summary>
/// <param name="Command">The executable.</param>
/// <param name="Directory">The directory of the server's assemblies, or null if the executable is the server itself.</param>
internal sealed record ServerProgram(string Command, string? Directory)
{
    public const string DefaultCommand = "grid";
    public const string AssemblyFile = "grid.dll";

    /// <summary>The key in the app host's configuration, and the runtime option that the package's build targets set.</summary>
    private const string DirectoryKey = "Grid:ServerDirectory";

    /// <summary>The arguments that precede those of the server.</summary>
    public object[] Arguments => Directory is null ? [] : [Path.Combine(Directory, AssemblyFile)];

    /// <summary>Prefers the package's server to the default command. An app host that references Grid's sources has no package.</summary>
    /// <exception cref="DistributedApplicationException">The directory has no server.</exception>
    public static ServerProgram Find(IDistributedApplicationBuilder builder, string command)
    {
        string? directory = builder.Configuration[DirectoryKey] ?? AppContext.GetData(DirectoryKey) as string;
        if (command != DefaultCommand || string.IsNullOrEmpty(directory))
            return new ServerProgram(command, Directory: null);
        directory = Path.GetFullPath(directory, builder.AppHostDirectory);
        return File.Exists(Path.Combine(directory, AssemblyFile))
            ? new ServerProgram("dotnet", directory)
            : throw new DistributedApplicationException(
                $"{directory} has no {AssemblyFile}. Restore and rebuild the app host, or correct the setting {DirectoryKey}.");
    }
}
