using Grid.Client.Contracts.Operator;
using Grid.Server.Terminals;
using Grid.Silo.Resources;
using Grid.Storage;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Server.Commands.Doctor;

/// <summary>Reports the certificates that expire, the resources that fill up, and the other conditions of running silos.</summary>
internal static class ResourceChecks
{
    public static void Check(ClusterStatus status, Findings findings)
    {
        // SiloChecks covers the file descriptors.
        string descriptors = $"{Resource.Descriptors.Name}.full";
        ResourceWarning[] reported = [.. status.ResourceWarnings ?? [], .. status.ResourceNotes ?? []];
        foreach (ResourceWarning warning in reported.Where(warning => warning.Check != descriptors))
        {
            Severity severity = warning.IsError ? Severity.Error : warning.IsNote ? Severity.Note : Severity.Warning;
            findings.Add(severity, warning.Check, warning.Problem, warning.Remedy);
        }

        foreach (SiloStatus silo in status.Silos.Where(IsMemoryFull))
        {
            findings.Warn("memory.max",
                $"The data of {silo.Name} has reached its limit of {Amounts.Bytes(silo.MemoryBytesMax)}. Writes that need memory are " +
                "rejected if there is nothing to evict.",
                "Start more silos, raise Grid:MemoryMax, or delete entries.");
        }
    }

    private static bool IsMemoryFull(SiloStatus silo) => silo.MemoryBytesMax > 0 && MemoryBudget.IsFull(silo.MemoryBytes, silo.MemoryBytesMax);
}
