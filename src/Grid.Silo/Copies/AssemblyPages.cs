using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Runtime.Loader;
using Grid.Storage.Pages;
using Microsoft.Win32.SafeHandles;

namespace Grid.Silo.Copies;

/// <summary>
/// Unmaps the unchanged pages of the loaded assemblies. Most of them serve only the start of the process, but stay resident, and Linux maps
/// far more of a file than is read. The pages remain in the file cache, from which the next access maps them again.
/// </summary>
internal static class AssemblyPages
{
    private const string MappingsFile = "/proc/self/maps";
    private const string PagesFile = "/proc/self/pagemap";

    // The runtime maps metadata and precompiled code with these permissions.
    private const string SharedReadOnly = " r--s ";
    private const string Executable = " r-xp ";

    // The bits of a page's entry in proc_pid_pagemap(5).
    private const ulong PresentOrSwapped = 3UL << 62;
    private const ulong OfFile = 1UL << 61;

    /// <summary>Does nothing on other systems than Linux, or if the process cannot inspect its mappings.</summary>
    public static void Release()
    {
        // A debugger can write a breakpoint to a page at any time.
        if (!OperatingSystem.IsLinux() || Debugger.IsAttached)
            return;

        // These assemblies are never unloaded, so no other memory can take their addresses after the list has been read.
        HashSet<string> files = [.. AssemblyLoadContext.Default.Assemblies.Select(static assembly => assembly.Location)];
        try
        {
            using SafeFileHandle pages = File.OpenHandle(PagesFile);
            foreach ((nint start, long length) in Find(File.ReadLines(MappingsFile), files))
            {
                if (IsUnchanged(pages, start, length))
                    HugePages.OfSystem.Release(start, length);
            }
        }
        catch (Exception unavailable) when (unavailable is IOException or UnauthorizedAccessException)
        {
            // A sandbox can hide these files. The pages then stay mapped.
        }
    }

    /// <summary>Returns the mappings of the metadata and code of some files.</summary>
    /// <param name="mappings">Lines in the format of <c>proc_pid_maps(5)</c>.</param>
    /// <param name="files">The full paths of the files.</param>
    public static IEnumerable<(nint Start, long Length)> Find(IEnumerable<string> mappings, IReadOnlySet<string> files)
    {
        foreach (string line in mappings)
        {
            int rangeEnd = line.IndexOf(' ', StringComparison.Ordinal);
            int path = line.IndexOf('/', StringComparison.Ordinal);
            bool isMetadataOrCode = line.AsSpan(rangeEnd, Executable.Length) is SharedReadOnly or Executable;
            if (path < 0 || !isMetadataOrCode || !files.Contains(line[path..]))
                continue;
            int dash = line.IndexOf('-', StringComparison.Ordinal);
            nint start = ParseAddress(line.AsSpan(..dash));
            yield return (start, ParseAddress(line.AsSpan((dash + 1)..rangeEnd)) - start);
        }
    }

    /// <summary>Returns false if the process has its own copy of any page of a mapping, which unmapping would discard.</summary>
    /// <param name="pages">The process's file in the format of <c>proc_pid_pagemap(5)</c>.</param>
    /// <param name="start">The address of the mapping.</param>
    /// <param name="length">Its size in bytes.</param>
    public static bool IsUnchanged(SafeFileHandle pages, nint start, long length)
    {
        ulong[] entries = new ulong[length / Environment.SystemPageSize];
        Span<byte> bytes = MemoryMarshal.AsBytes(entries.AsSpan());
        return RandomAccess.Read(pages, bytes, (long)start / Environment.SystemPageSize * sizeof(ulong)) == bytes.Length
            && Array.TrueForAll(entries, static entry => (entry & PresentOrSwapped) == 0 || (entry & OfFile) != 0);
    }

    private static nint ParseAddress(ReadOnlySpan<char> text) => nint.Parse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
}
