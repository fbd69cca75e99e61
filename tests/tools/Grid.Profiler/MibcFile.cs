using System.IO.Compression;
using System.Reflection;
using System.Reflection.Emit;

namespace Grid.Profiler;

/// <summary>Writes a list of methods in the profile format of the ReadyToRun compiler.</summary>
/// <remarks>
/// The file is a zipped assembly that is never executed. Its global method <c>AssemblyDictionary</c> lists groups, each with the names of
/// the assemblies that it concerns. A group is a method that loads the token of each profiled method.
/// </remarks>
internal static class MibcFile
{
    private const MethodAttributes Global = MethodAttributes.Public | MethodAttributes.Static;

    /// <param name="path">The file, which must keep its name.</param>
    /// <param name="owner">The name of the assembly that gets the methods' code.</param>
    /// <param name="methods">The methods.</param>
    public static void Write(string path, string owner, IEnumerable<MethodBase> methods)
    {
        PersistedAssemblyBuilder assembly = new(new AssemblyName("Profile"), typeof(object).Assembly);
        ModuleBuilder module = assembly.DefineDynamicModule("Profile");
        MethodBuilder group = DefineGroup(module, methods);
        ILGenerator groups = module.DefineGlobalMethod("AssemblyDictionary", Global, null, null).GetILGenerator();
        groups.Emit(OpCodes.Ldstr, $"{owner};");
        groups.Emit(OpCodes.Ldtoken, group);
        groups.Emit(OpCodes.Pop);
        module.CreateGlobalFunctions();

        using ZipArchive archive = new(File.Create(path), ZipArchiveMode.Create);
        using Stream entry = archive.CreateEntry($"{Path.GetFileName(path)}.dll", CompressionLevel.SmallestSize).Open();
        assembly.Save(entry);
    }

    private static MethodBuilder DefineGroup(ModuleBuilder module, IEnumerable<MethodBase> methods)
    {
        MethodBuilder group = module.DefineGlobalMethod("Methods", Global, null, null);
        ILGenerator body = group.GetILGenerator();
        foreach (MethodBase method in methods)
        {
            int token = method is ConstructorInfo constructor
                ? module.GetMethodMetadataToken(constructor)
                : module.GetMethodMetadataToken((MethodInfo)method);
            body.Emit(OpCodes.Ldtoken, token);
            body.Emit(OpCodes.Pop);
        }

        return group;
    }
}
