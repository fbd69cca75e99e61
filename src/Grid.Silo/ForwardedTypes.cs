using System.Runtime.CompilerServices;
using Grid.Silo.Telemetry;

// Programs that were compiled against earlier versions look for these types in this assembly.
[assembly: TypeForwardedTo(typeof(DurationCounts))]
[assembly: TypeForwardedTo(typeof(OperationMeter))]
[assembly: TypeForwardedTo(typeof(OperationSnapshot))]
