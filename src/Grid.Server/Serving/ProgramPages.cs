using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Runtime.Loader;
using Microsoft.Win32.SafeHandles;

namespace Grid.Server.Serving;

/// <summary>Releases the pages of program files in two steps, so that those in use need not be read from disk again.</summary>
internal interface IProgramPages
{
    /// <summary>Unmaps the unchanged pages. They stay in the page cache, from which the next access maps them again.</summary>
    void Unmap();

    /// <summary>Drops the pages that no process has mapped from the page cache. Only this step frees memory.</summary>
    void Evict();
}

/// <summary>The assemblies and libraries of this process on Linux. Both steps do nothing if a sandbox forbids them.</summary>
internal sealed partial class ProgramPages : IProgramPages
{
    private const string MappingsFile = "/proc/self/maps";
    private const string PagesFile = "/proc/self/pagemap";

    // Metadata, constants and code have these permissions. A writable page could change between its check and its release.
    private const string SharedReadOnly = " r--s ";
    private const string ReadOnly = " r--p ";
    private const string Executable = " r-xp ";

    // The bits of a page's entry in proc_pid_pagemap(5).
    private const ulong PresentOrSwapped = 3UL << 62;
    private const ulong OfFile = 1UL << 61;

    /// <summary>The value of both <c>MADV_DONTNEED</c> and <c>POSIX_FADV_DONTNEED</c> on x64 and Arm64.</summary>
    private const int DontNeed = 4;

    /// <summary>Native libraries that are never unloaded. The garbage collector and the JIT compiler stay resident.</summary>
    private static readonly string[] Libraries = ["libcrypto.so", "libssl.so", "libstdc++.so", "libhostfxr.so", "libhostpolicy.so"];

    public static bool IsSupported =>
        OperatingSystem.IsLinux() && RuntimeInformation.ProcessArchitecture is Architecture.X64 or Architecture.Arm64;

    public void Unmap()
    {
        // A debugger can write a breakpoint to a page at any time.
        if (!Debugger.IsAttached)
            Unmap(FindFiles());
    }

    public void Evict()
    {
        foreach (string file in FindFiles())
            Evict(file);
    }

    /// <summary>Unmaps the metadata and code of some files, which must stay mapped at their addresses.</summary>
    public static void Unmap(IReadOnlySet<string> files)
    {
        try
        {
            using SafeFileHandle pages = File.OpenHandle(PagesFile);
            (nint Start, nint Length)[] mappings = [.. Find(File.ReadLines(MappingsFile), files)];
            foreach ((nint start, nint length) in mappings)
            {
                if (IsUnchanged(pages, start, length))
                    _ = AdviseMemory(start, length, DontNeed);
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
    public static IEnumerable<(nint Start, nint Length)> Find(IEnumerable<string> mappings, IReadOnlySet<string> files)
    {
        foreach (string line in mappings)
        {
            int rangeEnd = line.IndexOf(' ', StringComparison.Ordinal);
            int path = line.IndexOf('/', StringComparison.Ordinal);
            bool isMetadataOrCode = line.AsSpan(rangeEnd, Executable.Length) is SharedReadOnly or ReadOnly or Executable;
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
    public static bool IsUnchanged(SafeFileHandle pages, nint start, nint length)
    {
        ulong[] entries = new ulong[length / Environment.SystemPageSize];
        Span<byte> bytes = MemoryMarshal.AsBytes(entries.AsSpan());
        return RandomAccess.Read(pages, bytes, (long)start / Environment.SystemPageSize * sizeof(ulong)) == bytes.Length
            && Array.TrueForAll(entries, static entry => (entry & PresentOrSwapped) == 0 || (entry & OfFile) != 0);
    }

    /// <summary>Lists files that are never unloaded, so that no other memory can take their addresses.</summary>
    private static HashSet<string> FindFiles()
    {
        HashSet<string> files = [.. AssemblyLoadContext.Default.Assemblies.Select(static assembly => assembly.Location)];
        files.Remove("");
        try
        {
            files.UnionWith(
                from line in File.ReadLines(MappingsFile)
                where Array.Exists(Libraries, library => Path.GetFileName(line.AsSpan()).StartsWith(library, StringComparison.Ordinal))
                select line[line.IndexOf('/', StringComparison.Ordinal)..]);
        }
        catch (Exception unavailable) when (unavailable is IOException or UnauthorizedAccessException)
        {
            // Nothing can be unmapped either.
            return [];
        }

        return files;
    }

    /// <summary>Unlike <c>MADV_PAGEOUT</c>, this needs no permission to write the file, which a container's user does not have.</summary>
    private static void Evict(string path)
    {
        try
        {
            using SafeFileHandle file = File.OpenHandle(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            _ = AdviseFile((int)file.DangerousGetHandle(), offset: 0, length: 0, DontNeed);
        }
        catch (Exception unavailable) when (unavailable is IOException or UnauthorizedAccessException)
        {
            // An upgrade can remove the file of a running process.
        }
    }

    private static nint ParseAddress(ReadOnlySpan<char> text) => nint.Parse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture);

    // https://man7.org/linux/man-pages/man2/madvise.2.html
    [LibraryImport("libc", EntryPoint = "madvise")]
    private static partial int AdviseMemory(nint address, nint length, int advice);

    // https://man7.org/linux/man-pages/man2/posix_fadvise.2.html
    [LibraryImport("libc", EntryPoint = "posix_fadvise")]
    private static partial int AdviseFile(int descriptor, long offset, long length, int advice);
}
