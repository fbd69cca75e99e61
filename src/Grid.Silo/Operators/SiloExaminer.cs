using System.Globalization;
using System.Reflection;
using System.Runtime;
using System.Runtime.InteropServices;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Node.Telemetry;
using Grid.Node.Time;
using Grid.Security;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Operators;

/// <summary>Collects diagnostics about this silo's process, machine and settings.</summary>
internal sealed class SiloExaminer(
    CopyHost host,
    GridSettings settings,
    IOptions<GridGraceOptions> grace,
    IOptions<GridSecurityOptions> security,
    Callers callers,
    TimeProvider time)
{
    /// <summary>The build version of this silo.</summary>
    public static string Version { get; } = typeof(SiloExaminer).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion ?? "";

    public SiloExamination Examine()
    {
        long data = 0, log = 0;
        int copies = 0;
        foreach (HostedCopy hosted in host.All)
        {
            (long dataBytes, long logBytes) = hosted.Use(static copy => (copy.Store.MemoryBytes, copy.Log.ResidentBytes));
            data += dataBytes;
            log += logBytes;
            copies++;
        }

        return new SiloExamination
        {
            Silo = host.Silo,
            Version = Version,
            Runtime = RuntimeInformation.FrameworkDescription,
            NowUnixMs = time.Now.UnixMs,
            MemoryLimitBytes = ProcessFacts.MemoryLimitBytes(),
            HeapLimitBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes,
            ResidentBytes = Environment.WorkingSet,
            ServerGc = GCSettings.IsServerGC,
            DataBytes = data,
            LogBytes = log,
            Copies = copies,
            DescriptorsOpen = ProcessFacts.DescriptorsOpen(),
            DescriptorsMax = ProcessFacts.DescriptorsMax(),
            StopGraceSeconds = grace.Value.StopGraceSeconds,
            Encryption = security.Value.HasCertificate ? $"{security.Value.Encryption}" : "",
            Settings = Texts(settings.Current),
            Users = callers.Users.Count,
            Administrators = callers.Users.CountAdministrators(byPasswordOnly: security.Value is { HasCertificate: false, TokenKeys: "" }),
        };
    }

    /// <summary>Formats all settings as text.</summary>
    public static Dictionary<string, string> Texts(GridOptions options) =>
        typeof(GridOptions).GetProperties().ToDictionary(property => property.Name, property => Convert.ToString(options.ValueOf(property), CultureInfo.InvariantCulture) ?? "");
}
