using System.IO.Hashing;
using System.Text;

namespace Grid.DurableStreams.Delivery;

/// <summary>Assigns partitions to silos. Silos that know the same silos compute the same result.</summary>
internal static class PartitionAssignment
{
    /// <summary>Returns the silo of each partition.</summary>
    /// <remarks>Rendezvous hashing moves few partitions when a silo joins or leaves, and a limit per silo keeps the shares even.</remarks>
    public static string[] Compute(IReadOnlyCollection<string> silos, int partitions)
    {
        int limit = (partitions + silos.Count - 1) / silos.Count;
        Dictionary<string, int> shares = silos.ToDictionary(static silo => silo, static _ => 0);
        string[] owners = new string[partitions];
        for (int partition = 0; partition < partitions; partition++)
        {
            string owner = silos.Where(silo => shares[silo] < limit)
                .MaxBy(silo => XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(silo), partition))!;
            shares[owner]++;
            owners[partition] = owner;
        }

        return owners;
    }
}
