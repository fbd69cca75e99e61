using System.Reflection;
using System.Runtime.Loader;
using Grid.Profiler;

if (args is not [string build, string recordings, string owner, string profile])
{
    Console.Error.WriteLine("Usage: Grid.Profiler BUILD-FOLDER RECORDINGS-FOLDER OWNER-ASSEMBLY PROFILE.mibc");
    return 2;
}

AssemblyLoadContext.Default.Resolving += (context, name) => context.LoadFromAssemblyPath(Path.GetFullPath($"{build}/{name.Name}.dll"));
MethodBase[] methods =
[
    .. Directory.GetFiles(recordings).SelectMany(File.ReadLines).Where(IsProductCode).Distinct().Order(StringComparer.Ordinal)
        .Select(MethodLine.Parse),
];
MibcFile.Write(profile, owner, methods);
Console.WriteLine($"Wrote {methods.Length} methods to {profile}.");
return 0;

static bool IsProductCode(string line) =>
    !line.Contains("Grid.Harness", StringComparison.Ordinal)
    && !line.Contains("Grid.Histories", StringComparison.Ordinal)
    && !line.Contains("Grid.Profiler", StringComparison.Ordinal);
