using Grid.Formats.Operations;
using Grid.Node.Requests;
using Grid.Transport.Frames;

namespace Grid.Tests.Simulation;

/// <summary>The real handler of a client's requests, with the simulation's checks of direct reads.</summary>
internal sealed class SimRequestHandler(SimFront front) : RequestHandler(front.Batches, front.Elsewhere)
{
    public override BatchBytes Read(in Frame request, long arrivedAt) =>
        request.Kind == FrameKind.Reads ? BatchBytes.Borrow(front.Read(request.Payload)) : base.Read(request, arrivedAt);
}
