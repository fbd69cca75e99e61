using Grid.Replication.Primary;
using Xunit;

namespace Grid.Core.Tests.Replication.Rigs;

/// <summary>Creates primaries that have disks.</summary>
internal static class DiskRigs
{
    extension(PrimaryRig)
    {
        /// <summary>Returns a rig whose members all have everything on disk and are recorded as such.</summary>
        public static PrimaryRig WithDisks(params string[] silos)
        {
            PrimaryRig rig = new(new PrimaryOptions { Replicas = 3 });
            rig.Persisted();
            foreach (string silo in silos)
            {
                rig.Attach(silo);
                rig.Acknowledge(silo, persisted: rig.Core.LogEnd);
                while (rig.Writing is not null)
                    rig.RecordLands();
            }

            if (silos.Length == 0)
            {
                rig.Wait(50);
                rig.RecordLands();
            }

            Assert.Equal(rig.Core.Record.InSync, rig.Core.Record.OnDisk);
            Assert.Null(rig.Writing);
            return rig;
        }
    }
}
