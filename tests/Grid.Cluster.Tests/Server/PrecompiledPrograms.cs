using System.Collections.Concurrent;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using Grid.Cluster.Tests.Server;
using Xunit;

[assembly: AssemblyFixture(typeof(PrecompiledPrograms))]

namespace Grid.Cluster.Tests.Server;

/// <summary>
/// Gives the samples and the harness the ReadyToRun libraries of <see cref="GridBinary"/>, so that their processes don't each compile
/// Orleans and Grid again. A full run starts them as they were built.
/// </summary>
public sealed class PrecompiledPrograms : IDisposable
{
    private static readonly string Samples = Path.GetFullPath("../../../../samples/", AppContext.BaseDirectory);
    private static readonly TemporaryDirectory Home = new();
    private static readonly ConcurrentDictionary<string, Lazy<string>> Copies = [];

    /// <summary>Returns the path of the precompiled copy if a part of a command line is one of those programs, or else the part.</summary>
    public static string Substitute(string part)
    {
        bool hasLibraries = !Suite.IsFullRun && !GridBinary.Path.StartsWith(AppContext.BaseDirectory, StringComparison.Ordinal);
        bool isProgram = part == GridBinary.Harness || (part.StartsWith(Samples, StringComparison.Ordinal) && File.Exists($"{part}.dll"));
        return hasLibraries && isProgram ? Copies.GetOrAdd(part, static program => new Lazy<string>(() => Copy(program))).Value : part;
    }

    public void Dispose() => Home.Dispose();

    private static string Copy(string program)
    {
        string name = Path.GetFileName(program);
        string folder = Home.Sub(name);
        foreach (string built in Directory.GetFileSystemEntries(Path.GetDirectoryName(program)!))
        {
            string file = Path.GetFileName(built);
            string precompiled = Path.Combine(Path.GetDirectoryName(GridBinary.Path)!, file);
            string source = IsSameAssembly(built, precompiled) ? precompiled : built;

            // The runtime follows links to find the folder of the launcher and of its assembly.
            if (file == name || file == $"{name}.dll")
                File.Copy(source, Path.Combine(folder, file));
            else
                File.CreateSymbolicLink(Path.Combine(folder, file), source);
        }

        return Path.Combine(folder, name);
    }

    private static bool IsSameAssembly(string built, string precompiled) =>
        Path.GetExtension(built) == ".dll" && File.Exists(precompiled) && ReadModuleId(built) == ReadModuleId(precompiled);

    /// <summary>The ID changes with the IL code, and ReadyToRun compilation preserves it.</summary>
    private static Guid ReadModuleId(string assembly)
    {
        using PEReader image = new(File.OpenRead(assembly));
        MetadataReader metadata = image.GetMetadataReader();
        return metadata.GetGuid(metadata.GetModuleDefinition().Mvid);
    }
}
